package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxFacts bounds the policy condition values of one request.
const maxFacts = 64

// sourceNames maps the reason for an authorization decision to its string in pb.KeyCanAnswer.By.
var sourceNames = map[access.Source]string{
	access.ByNothing: "nothing", access.ByOtherOwner: "other-owner", access.ByPublicAccessBlock: "public-access-block", access.ByDefault: "default",
	access.ByGrant: "grant", access.ByKeyPolicy: "key-policy", access.ByBucketPolicy: "bucket-policy",
	access.ByBucketACL: "bucket-acl", access.ByObjectACL: "object-acl", access.ByObjectOwner: "object-owner", access.ByGateway: "gateway",
	access.ByPolicy: "policy", access.ByLimit: "limit", access.ByOwnRights: "own-rights", access.ByTrustPolicy: "trust-policy",
}

// keyCan reports whether a key, a user or a role may perform an action, and why. It uses the code path of a real
// request.
func (a *API) keyCan(ctx context.Context, q *pb.KeyCanRequest) (*pb.KeyCanAnswer, error) {
	request, facts, err := parseKeyCan(q)
	if err == nil {
		err = checkAskedPrincipal(q)
	}
	q.Owner = cmp.Or(q.GetOwner(), senderOf(ctx).Owner)
	if err != nil {
		return nil, err
	}
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.KeyCanRequest) (ans *pb.KeyCanAnswer, err error) {
		d := &decider{Context: ctx, api: a}
		err = d.run(r, func() error {
			ans, err = d.decideRequest(q, request, facts)
			return err
		})
		return ans, err
	})
}

func checkAskedPrincipal(q *pb.KeyCanRequest) error {
	switch named := len(slices.DeleteFunc([]string{q.GetId(), q.GetUser(), q.GetRole()}, func(name string) bool { return name == "" })); {
	case named > 1:
		return invalidArgument("the request must name only one key, user or role")
	case q.GetSessionPolicy() == "":
		return nil
	case named == 0:
		return invalidArgument("an anonymous client has no STS session; name a key, a user or a role")
	}
	_, err := access.ParseIdentityPolicy([]byte(q.GetSessionPolicy()))
	return err
}

// actAs sets the caller to the key, user or role that q asks about. It reports false, with the reason in ans, if all
// requests of that principal would be refused.
func (d *decider) actAs(q *pb.KeyCanRequest, facts access.Facts, ans *pb.KeyCanAnswer) (bool, error) {
	if cmp.Or(q.GetId(), q.GetUser(), q.GetRole()) == "" {
		return true, nil
	}
	holder, err := d.api.keys.Suppose(d.view, d.cluster, q, state.KeyTimes{UnixMs: d.api.cfg.Now().UnixMilli(), ElapsedMs: int64(d.cluster.GetElapsedMs())})
	switch kind := protocol.KindOf(err); {
	case err != nil && (kind == protocol.Unauthorized || kind == protocol.LimitExceeded):
		ans.By, ans.Reason = "refused", protocol.AsError(err).Detail
		return false, nil
	case err != nil:
		return false, err
	case holder == nil:
		ans.By, ans.Reason = "expired", "the key has expired"
		return false, nil
	}
	d.caller.Principal = holder.Principal()
	for _, f := range facts {
		claim, isClaim := strings.CutPrefix(f.Key, access.KeyClaim)
		switch {
		case isClaim && !d.caller.IsUserOrRole():
			return false, invalidArgument("only the STS sessions of users and roles have claims such as %s", protocol.Quote(f.Key))
		case isClaim:
			holder.Actor.Claims = append(holder.Actor.Claims, access.Fact{Key: claim, Value: f.Value})
		case f.Key == access.KeyRoleSessionName && holder.Actor != nil:
			holder.Actor.Session = f.Value
		}
	}
	return true, nil
}

func (d *decider) decideRequest(asked *pb.KeyCanRequest, q access.Request, facts access.Facts) (*pb.KeyCanAnswer, error) {
	ans := &pb.KeyCanAnswer{Version: pbversion.To(state.PresentVersion(d.cluster))}
	if isValid, err := d.actAs(asked, facts, ans); !isValid {
		return ans, err
	}
	d.caller.Facts = facts
	rules, err := d.rulesOf(q.Bucket)
	if err != nil {
		return nil, err
	}
	if q.Action == access.CreateBucket {
		rules.Bucket = &access.Bucket{Owner: d.caller.Owner}
	}
	decision, err := d.decideWithPresent(q, rules.Bucket)
	ans.Allowed, ans.By, ans.Reason = decision.Allowed, sourceNames[decision.By], decision.String()
	ans.Holder, ans.Policy = decision.Of, decision.Policy
	if s := decision.Statement; s != nil {
		ans.Statement, ans.Sid = uint32(s.Number), s.Sid
	}
	if !decision.Allowed && rules.Owner == access.Nobody && q.Bucket != protocol.GatewayBucket {
		ans.Reason = "there is no such bucket"
	}
	return ans, err
}

// parseKeyCan never returns nil facts (policy condition values), so that those of the operator's own connection are not
// used instead.
func parseKeyCan(q *pb.KeyCanRequest) (r access.Request, facts access.Facts, err error) {
	r = access.Request{
		Action: access.FindAction(q.GetAction()), Bucket: q.GetBucket(), Name: q.GetName(), VersionID: q.GetVersionId(), IsPrefix: q.GetIsPrefix(),
	}
	switch {
	case r.Action == 0:
		err = invalidArgument("there is no action %s; actions have names such as s3:GetObject", protocol.Quote(q.GetAction()))
	case len(q.GetFacts()) > maxFacts:
		err = invalidArgument("a request must have at most %d condition keys, not %d", maxFacts, len(q.GetFacts()))
	case r.Action == access.ListAllMyBuckets:
		r.Bucket, r.Name = "", ""
	case !r.Action.IsOnObject() && !r.Action.IsListing() && r.Name != "":
		err = invalidArgument("the action %s applies to a bucket, so the request must not name an object", r.Action)
	case r.Action.IsOnObject() && !r.IsPrefix && r.Name == "":
		err = invalidArgument("the action %s applies to an object, so the request must name one", r.Action)
	default:
		if err = protocol.CheckBucket(r.Bucket); err == nil {
			err = protocol.CheckPrefix(r.Name)
		}
	}
	facts = access.Facts{}
	for _, f := range q.GetFacts() {
		key := access.FindConditionKey(f.GetKey())
		if tag, isTag := strings.CutPrefix(key, access.KeyRequestTag); isTag {
			facts = append(facts, access.TagFacts([]*pb.Meta{{Key: tag, Value: f.GetValue()}})...)
			continue
		}
		if facts = append(facts, access.Fact{Key: key, Value: f.GetValue()}); err == nil && !access.IsFact(key) && !strings.HasPrefix(key, access.KeyClaim) {
			err = invalidArgument("%s is not a condition key that a request can set", protocol.Quote(f.GetKey()))
		}
	}
	return r, facts, err
}
