//go:build scenarios

package rights

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// atOnce is how many requests run at the same time.
const atOnce = 8

// Each bucket has these objects. The second is in the folder of a user.
var objects = []string{"a/1", "ann/1"}

// The actions that are observed. Those that try does not send are asked of the metaserver, as `ashlar key can` does.
var (
	onObjects = []string{"GetObject", "GetObjectTagging", "ReadPast", "PutObject", "DeleteObject", "DeleteObjectVersion"}
	onBuckets = []string{"ListBucket", "ListPast", "DeleteSnapshot", "PutBucketPolicy"}
)

type credentials struct {
	ID     string `xml:"Credentials>AccessKeyId"`
	Secret string `xml:"Credentials>SecretAccessKey"`
	Token  string `xml:"Credentials>SessionToken"`
}

// principal has a key, a session of a role, a JWT, or nothing.
type principal struct {
	name string
	credentials
	role *pb.IdentityRef
	jwt  string
}

// request is something that a principal may be able to do.
type request struct{ who, action, bucket, name string }

// rights has the requests that succeed.
type rights map[request]bool

// beyond lists what r has and other lacks.
func (r rights) beyond(other rights) (more []string) {
	for q := range r {
		if !other[q] {
			more = append(more, fmt.Sprintf("%s: %s %s/%s", q.who, q.action, q.bucket, q.name))
		}
	}
	slices.Sort(more)
	return more
}

func listRequests(who string, buckets []string) (all []request) {
	for _, bucket := range buckets {
		for _, action := range onBuckets {
			all = append(all, request{who, action, bucket, ""})
		}
		for _, action := range onObjects {
			for _, name := range objects {
				all = append(all, request{who, action, bucket, name})
			}
		}
	}
	return all
}

// observe lets each principal assume each role, and then lets principals and roles try everything in the buckets.
func (s *site) observe(principals []principal, roles []*pb.IdentityRef, buckets []string) rights {
	s.t.Helper()
	found, actors := rights{}, slices.DeleteFunc(slices.Clone(principals), func(p principal) bool { return p.jwt != "" })
	for _, role := range roles {
		for _, p := range principals {
			if session, ok := s.assume(p, role); ok {
				found[request{p.name, "AssumeRole", "role", role.Name}], s.sessions[role.Name] = true, session
			}
		}
		if session, ok := s.sessions[role.Name]; ok {
			actors = append(actors, principal{name: "role " + role.Name, credentials: session, role: role})
		}
	}
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(atOnce)
	for _, p := range actors {
		for _, q := range listRequests(p.name, buckets) {
			group.Go(func() error {
				allowed, err := s.try(p, q)
				if err != nil {
					return fmt.Errorf("%v: %w", q, err)
				}
				if mu.Lock(); allowed {
					found[q] = true
				}
				mu.Unlock()
				return nil
			})
		}
	}
	s.must(group.Wait())
	return found
}

func (s *site) try(p principal, q request) (allowed bool, err error) {
	r := s3test.Request{Method: http.MethodGet, Path: "/" + q.bucket + "/" + q.name}
	switch q.action {
	case "GetObject", "ListBucket":
	case "GetObjectTagging":
		r.Query = url.Values{"tagging": {""}}
	case "PutObject": // to a name of its own, because a writer owns what it has written
		r.Method, r.Path = http.MethodPut, r.Path+"-"+strings.ReplaceAll(p.name, " ", "-")
	default:
		can := &pb.KeyCanRequest{Id: p.ID, Action: "s3:" + q.action, Bucket: q.bucket, Name: q.name}
		if p.role != nil {
			can.Id, can.Role, can.Owner = "", p.role.Name, p.role.Owner
		}
		ans, err := s.admin.KeyCan(s.t.Context(), can)
		if protocol.KindOf(err) == protocol.NotFound {
			err = nil
		}
		return ans.GetAllowed(), err
	}
	var response *http.Response
	if p.ID != "" {
		response, err = (&s3test.Client{Endpoint: s.endpoint, HTTP: s.http, Key: s3.OneKey{ID: p.ID, Secret: p.Secret}, Token: p.Token}).Send(s.t.Context(), r)
	} else {
		response, err = s.http.Do(s.newRequest(r.Method, r.Path+"?"+r.Query.Encode(), ""))
	}
	_, allowed, err = readOutcome(response, err)
	return allowed, err
}

// readOutcome fails for a response that is neither a success nor a refusal of access.
func readOutcome(response *http.Response, sendErr error) (body []byte, allowed bool, err error) {
	if sendErr != nil {
		return nil, false, sendErr
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	hasCode := func(code string) bool { return strings.Contains(string(body), "<Code>"+code+"</Code>") }
	refusals := []string{
		"AccessDenied", "InvalidAccessKeyId", "InvalidClientTokenId", "ExpiredToken", "InvalidIdentityToken", "MissingAuthenticationToken",
		"SignatureDoesNotMatch", "InvalidToken",
	}
	if allowed = response.StatusCode == http.StatusOK; !allowed && !slices.ContainsFunc(refusals, hasCode) {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, allowed, err
}

func (s *site) newRequest(method, target, body string) *http.Request {
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.endpoint+target, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	return r
}

func (s *site) assume(p principal, role *pb.IdentityRef) (credentials, bool) {
	form := url.Values{"Action": {"AssumeRole"}, "RoleArn": {arn(role.Owner, "role/"+role.Name)}}
	if p.jwt != "" {
		form["Action"], form["WebIdentityToken"] = []string{"AssumeRoleWithWebIdentity"}, []string{p.jwt}
	}
	r := s.newRequest(http.MethodPost, "/", form.Encode())
	if r.Header.Set("Content-Type", "application/x-www-form-urlencoded"); p.ID != "" {
		p.signForSTS(r, form.Encode())
	}
	body, allowed, err := readOutcome(s.http.Do(r))
	s.must(err)
	var ans struct{ AssumeRoleResult, AssumeRoleWithWebIdentityResult credentials }
	if s.must(xml.Unmarshal(body, &ans)); p.jwt != "" {
		return ans.AssumeRoleWithWebIdentityResult, allowed
	}
	return ans.AssumeRoleResult, allowed
}

func (c credentials) signForSTS(r *http.Request, body string) {
	stamp := time.Now().UTC().Format("20060102T150405Z")
	scope := stamp[:8] + "/" + s3.DefaultRegion + "/sts/aws4_request"
	canonical := fmt.Appendf(nil, "POST\n/\n\nhost:%s\nx-amz-date:%s\n\nhost;x-amz-date\n%x", r.Host, stamp, sha256.Sum256([]byte(body)))
	sum := []byte("AWS4" + c.Secret)
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, scope, sha256.Sum256(canonical))) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(text))
		sum = mac.Sum(nil)
	}
	r.Header.Set("X-Amz-Date", stamp)
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=host;x-amz-date, Signature=%x", c.ID, scope, sum))
}
