package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

const (
	maxSessionPolicies = 10
	maxExternalID      = 1224
	maxARN             = 2048
	defaultSessionName = "session"
)

// stsParameters has the parameters of each action of STS. Any other is refused, because it may be meant to restrict the session.
var stsParameters = map[string][]string{
	"AssumeRole":        {"RoleArn", "RoleSessionName", "DurationSeconds", "Policy", "PolicyArns", "ExternalId"},
	actionWebIdentity:   {"RoleArn", "RoleSessionName", "DurationSeconds", "Policy", "PolicyArns", "WebIdentityToken"},
	"GetSessionToken":   {"DurationSeconds"},
	"GetCallerIdentity": {},
}

var sessionName = regexp.MustCompile(`^[\w+=,.@-]{2,64}$`)

// sessionRequest holds the parameters of an STS request.
type sessionRequest struct {
	// role is the role to assume, or nil for a session with the caller's own permissions.
	role *access.ARN
	// account is the account in RoleArn, also for role/self.
	account          string
	name, externalID string
	// seconds is the requested session duration; 0 selects the default.
	seconds  int
	policy   string
	policies []access.ARN
}

func parseSessionRequest(p awsquery.Params, known []string) (q *sessionRequest, err error) {
	if err := refuseOtherParameters(p, known); err != nil {
		return nil, err
	}
	q = &sessionRequest{name: cmp.Or(p["RoleSessionName"], defaultSessionName), externalID: p["ExternalId"]}
	if !sessionName.MatchString(q.name) {
		return nil, awsquery.Invalid("RoleSessionName must have 2 to 64 letters, digits and _+=,.@-, not %.80q", q.name)
	}
	if len(q.externalID) > maxExternalID {
		return nil, awsquery.Invalid("ExternalId must have at most %d bytes, not %d", maxExternalID, len(q.externalID))
	}
	if q.seconds, err = p.Int("DurationSeconds", protocol.MinSessionSeconds, protocol.MaxSessionSeconds, 0); err != nil {
		return nil, err
	}
	if text := p["RoleArn"]; text != "" && !isPlaceholderARN(text) {
		role, err := parseARNOf(access.KindRole, text)
		if err != nil {
			return nil, awsquery.Invalid("RoleArn must have the form arn:aws:iam::ACCOUNT:role/NAME, not %.200q; for the caller's own rights, leave it out or name arn:aws:iam::ashlar:role/%s",
				text, access.SelfRole)
		}
		q.account = role.Account
		if role.Name != access.SelfRole {
			q.role = &role
		}
	}
	if text, given := p["Policy"]; given {
		if q.policy, err = compactSessionPolicy(text); err != nil {
			return nil, err
		}
	}
	members := p.Members("PolicyArns")
	if len(members) > maxSessionPolicies {
		return nil, awsquery.Invalid("PolicyArns must name at most %d policies, not %d", maxSessionPolicies, len(members))
	}
	for _, member := range members {
		arn, err := parseARNOf(access.KindPolicy, member["arn"])
		if err != nil {
			return nil, awsquery.Invalid("PolicyArns.member.N.arn must have the form arn:aws:iam::ACCOUNT:policy/NAME, not %.200q", member["arn"])
		}
		q.policies = append(q.policies, arn)
	}
	return q, nil
}

// refuseOtherParameters refuses unknown parameters. It ignores empty ones, which is how SDKs send an empty list.
func refuseOtherParameters(p awsquery.Params, known []string) error {
	for name, value := range p {
		list, _, isMember := strings.Cut(name, ".member.")
		isKnown := slices.Contains(known, list) && isMember == (list == "PolicyArns")
		if !isKnown && value != "" && name != "Action" && name != "Version" && !strings.HasPrefix(name, "X-Amz-") {
			return awsquery.Invalid("Ashlar does not support the parameter %.64q of this action; it has no session tags, source identities or MFA", name)
		}
	}
	return nil
}

// isPlaceholderARN recognizes values such as arn:xxx:xxx:xxx:xxxx, which programs send to MinIO because AWS's SDKs require a
// RoleArn. A mistyped role must not count, because the caller's own rights may be wider than the role's.
func isPlaceholderARN(text string) bool {
	text = strings.ToLower(text)
	return strings.HasPrefix(text, "arn:") && len(text) <= maxARN && strings.Count(text, ":") >= 4 &&
		!strings.Contains(text, "iam") && !strings.Contains(text, "role")
}

func parseARNOf(kind, text string) (access.ARN, error) {
	arn, err := access.ParseARN(text)
	if err == nil && (arn.Kind != kind || len(text) > maxARN) {
		err = protocol.Errorf(protocol.InvalidArgument, "the ARN is too long, or of another kind")
	}
	return arn, err
}

// compactSessionPolicy checks a policy, and removes its white space: every request carries it.
func compactSessionPolicy(text string) (string, error) {
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(text)) == nil {
		text = compact.String()
	}
	if len(text) > access.MaxSessionPolicySize {
		return "", refusePackedPolicy(fmt.Sprintf("Policy has %d bytes without its white space, and the limit is %d; shorten it, or name a policy in PolicyArns",
			len(text), access.MaxSessionPolicySize))
	}
	policy, err := access.ParseIdentityPolicy([]byte(text))
	if err == nil {
		err = policy.Check()
	}
	if err != nil {
		return "", protocol.Errorf(protocol.MalformedPolicy, "%s", protocol.AsError(err).Detail)
	}
	return text, nil
}

func refusePackedPolicy(why string) error {
	return awsquery.Errorf(http.StatusBadRequest, "PackedPolicyTooLarge", "%s", why)
}

// facts adds the request's condition values for trust policies to those of its connection.
func (q *sessionRequest) facts(connection access.Facts) access.Facts {
	facts := append(slices.Clip(connection), access.Fact{Key: access.KeyRoleSessionName, Value: q.name})
	if q.externalID != "" {
		facts = append(facts, access.Fact{Key: access.KeyExternalID, Value: q.externalID})
	}
	return facts
}
