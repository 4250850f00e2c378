//go:build scenarios

package sts

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// world is a cluster with a gateway, and the bucket docs with the objects a/1 and b/1.
type world struct {
	testing.TB
	cluster   *ashlartest.Cluster
	authority *trusttest.Authority
	admin     *admin.Client
	// gatewayKey is the key of the gateway at server.
	gatewayKey credentials
	server     *httptest.Server
	log        *accessLog
}

type accessLog struct {
	mu    sync.Mutex
	lines []s3.Served
}

func (l *accessLog) add(s s3.Served) {
	l.mu.Lock()
	defer l.mu.Unlock()
	const kept = 10_000
	if len(l.lines) < kept {
		l.lines = append(l.lines, s)
	}
}

func (l *accessLog) find(matches func(s3.Served) bool) []s3.Served {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.lines), func(s s3.Served) bool { return !matches(s) })
}

func newWorld(t testing.TB, metaservers int) *world {
	w := &world{TB: t, authority: trusttest.New(t), log: &accessLog{}}
	w.cluster = ashlartest.Start(t, ashlartest.WithMetaservers(metaservers), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.MetaTLS, c.BlockTLS = w.authority.Issue(trust.Meta), w.authority.Issue(trust.Block)
	})
	for i := range metaservers {
		w.noError(os.WriteFile(filepath.Join(w.cluster.MetaDir(i), "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
	}
	w.admin = admin.New(w.cluster.Client())
	w.gatewayKey = w.newKey(&pb.KeyCreateRequest{Grants: w.grants("gateway")})
	w.server = w.serve(w.connect(w.gatewayKey))
	for _, name := range []string{"a/1", "b/1"} {
		_, err := w.cluster.Client().Put(t.Context(), "docs", name, strings.NewReader(name))
		w.noError(err)
	}
	return w
}

// serve starts a gateway with the rights of c.
func (w *world) serve(c *client.Client) *httptest.Server {
	keys, err := s3.NewClusterKeys(w.Context(), c)
	w.noError(err)
	gateway, err := s3.New(s3.Config{Client: c, Keys: keys, Served: w.log.add})
	w.noError(err)
	server := httptest.NewServer(gateway)
	w.Cleanup(server.Close)
	return server
}

func (w *world) in(t testing.TB) *world {
	own := *w
	own.TB = t
	return &own
}

func (w *world) noError(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// credentials are a key or a session, as STS writes them.
type credentials struct {
	ID         string `xml:"AccessKeyId"`
	Secret     string `xml:"SecretAccessKey"`
	Token      string `xml:"SessionToken"`
	Expiration time.Time
}

func (w *world) grants(allow ...string) (grants []*pb.Grant) {
	for _, text := range allow {
		g, err := access.ParseGrant(text)
		w.noError(err)
		grants = append(grants, identities.GrantToPB(g))
	}
	return grants
}

func (w *world) newKey(q *pb.KeyCreateRequest) credentials {
	w.Helper()
	ans, err := w.admin.CreateKey(w.Context(), q)
	w.noError(err)
	return credentials{ID: ans.GetKey().GetId(), Secret: ans.GetSecret()}
}

func (w *world) put(identity *pb.Identity) *pb.IdentityRef {
	w.Helper()
	ans, err := w.admin.PutIdentity(w.Context(), &pb.IdentityPutRequest{Identity: identity})
	w.noError(err)
	return identities.Ref(ans.GetIdentity())
}

func (w *world) update(ref *pb.IdentityRef, edit func(*pb.Identity)) {
	w.Helper()
	_, err := w.admin.UpdateIdentity(w.Context(), ref, func(i *pb.Identity) error { edit(i); return nil })
	w.noError(err)
}

// newUser returns a user and a key of it.
func (w *world) newUser(name string, allow ...string) (*pb.IdentityRef, credentials) {
	w.Helper()
	return w.put(&pb.Identity{Kind: identities.User, Name: name, Grants: w.grants(allow...)}), w.newKey(&pb.KeyCreateRequest{User: name})
}

// newRole takes the Principal, Action and Condition of the one statement of its trust policy.
func (w *world) newRole(name, trusts string, allow ...string) *pb.IdentityRef {
	w.Helper()
	return w.put(&pb.Identity{Kind: identities.Role, Name: name, Grants: w.grants(allow...), TrustPolicy: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` + trusts + `}]}`})
}

func arn(resource string) string { return "arn:aws:iam::" + access.AccountOf("") + ":" + resource }

func trusting(resource string) string {
	return `"Action":"sts:AssumeRole","Principal":{"AWS":"` + arn(resource) + `"}`
}

func trustingSubject(issuer *oidctest.Issuer, subject string) string {
	name := access.IssuerName(issuer.URL)
	return `"Action":"sts:AssumeRoleWithWebIdentity","Principal":{"Federated":"` + arn("oidc-provider/"+name) + `"},"Condition":{"StringEquals":{"` + name + `:sub":"` + subject + `"}}`
}

// newProvider returns an issuer of tokens for the audience ashlar. Policies may use its claim team.
func (w *world) newProvider(name string) (*pb.IdentityRef, *oidctest.Issuer) {
	w.Helper()
	issuer := oidctest.Start(w.TB)
	provider := &pb.Provider{Issuer: issuer.URL, Audiences: []string{"ashlar"}, Ca: issuer.CA, Claims: []string{"team"}}
	return w.put(&pb.Identity{Kind: identities.Provider, Name: name, Provider: provider}), issuer
}

func allowing(action, resource string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + action + `","Resource":"arn:aws:s3:::` + resource + `"}]}`
}

// open returns a client of the SDK.
func (w *world) open(c credentials) (*client.Client, error) {
	key, err := access.NewTemporaryKey(c.ID, c.Secret, c.Token)
	w.noError(err)
	opened, err := client.Open(w.Context(), client.Config{Endpoints: w.cluster.Endpoints(), TLS: w.authority.Issue(trust.Client), Key: key})
	if err == nil {
		w.Cleanup(func() { _ = opened.Close() })
	}
	return opened, err
}

func (w *world) connect(c credentials) *client.Client {
	w.Helper()
	opened, err := w.open(c)
	w.noError(err)
	return opened
}

func hmacOf(key []byte, texts ...string) []byte {
	for _, text := range texts {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	return key
}

// sign signs r for a service. It also returns what a gateway would forward of it.
func (c credentials) sign(r *http.Request, service, body string, at time.Time) *pb.QueryRequest {
	return c.signIn("anywhere", r, service, body, at)
}

func (c credentials) signIn(region string, r *http.Request, service, body string, at time.Time) *pb.QueryRequest {
	stamp, payload := at.UTC().Format("20060102T150405Z"), cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	r.Header.Set("X-Amz-Date", stamp)
	if service == "s3" {
		r.Header.Set("X-Amz-Content-Sha256", payload)
	}
	if c.Token != "" {
		r.Header.Set("X-Amz-Security-Token", c.Token)
	}
	names := []string{"host"}
	for name := range r.Header {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	canonical := r.Method + "\n" + r.URL.EscapedPath() + "\n" + strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20") + "\n"
	for _, name := range names {
		canonical += name + ":" + cmp.Or(r.Header.Get(name), r.Host) + "\n"
	}
	canonical += "\n" + strings.Join(names, ";") + "\n" + payload
	scope := stamp[:8] + "/" + region + "/" + service + "/aws4_request"
	signature := hmacOf(c.signingKey(scope), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, scope, sha256.Sum256([]byte(canonical))))
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", c.ID, scope, strings.Join(names, ";"), signature))
	return &pb.QueryRequest{Body: []byte(body), KeyId: c.ID, Token: c.Token, CanonicalRequest: []byte(canonical), Stamp: stamp, Region: region, Service: service, Signature: signature}
}

func (c credentials) signingKey(scope string) []byte {
	return hmacOf([]byte("AWS4"+c.Secret), strings.Split(scope, "/")...)
}

// response is one of S3 or STS. A failure of the connection has the status 0.
type response struct {
	status int
	body   string
}

// element returns the text of the first element with this name.
func (r response) element(name string) string {
	_, rest, _ := strings.Cut(r.body, "<"+name+">")
	text, _, _ := strings.Cut(rest, "</"+name+">")
	return text
}

// outcome is the code of an error, or ok.
func (r response) outcome() string {
	if r.status/100 == 2 {
		return "ok"
	}
	return cmp.Or(r.element("Code"), r.body)
}

func (w *world) request(method, target, body string) *http.Request {
	r, err := http.NewRequestWithContext(w.Context(), method, w.server.URL+target, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	return r
}

func (w *world) send(r *http.Request) response {
	ans, err := w.server.Client().Do(r)
	if err != nil {
		return response{body: err.Error()}
	}
	defer ans.Body.Close()
	body, err := io.ReadAll(ans.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{ans.StatusCode, string(body)}
}

func (w *world) s3(c credentials, method, path string) response {
	r := w.request(method, path, "")
	c.sign(r, "s3", "", time.Now())
	return w.send(r)
}

func encode(action string, pairs ...string) string {
	values := url.Values{"Action": {action}, "Version": {"2011-06-15"}}
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	return values.Encode()
}

// sts sends an action with pairs of names and values. It signs unless c is zero.
func (w *world) sts(c credentials, action string, pairs ...string) response {
	body := encode(action, pairs...)
	r := w.request("POST", "/", body)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	if c.ID != "" {
		c.sign(r, "sts", body, time.Now())
	}
	return w.send(r)
}

func (w *world) webIdentity(role, token string, pairs ...string) response {
	return w.sts(credentials{}, "AssumeRoleWithWebIdentity", append(pairs, "RoleArn", arn("role/"+role), "RoleSessionName", "pod", "WebIdentityToken", token)...)
}

// session returns the credentials in a response that must be a success.
func (w *world) session(r response) (c credentials) {
	w.Helper()
	if r.status != http.StatusOK {
		w.Fatalf("no session: %d %s", r.status, r.body)
	}
	w.noError(xml.Unmarshal([]byte("<c>"+r.element("Credentials")+"</c>"), &c))
	return c
}

func (w *world) expect(what string, r response, outcome string) {
	w.Helper()
	if r.outcome() != outcome {
		w.Errorf("%s: want %s, got %d %s", what, outcome, r.status, r.body)
	}
}

// expectRights tries four requests. want has the letters of those that succeed: a and b to read a/1 and b/1, A and B to write there.
func (w *world) expectRights(what string, c credentials, want string) {
	w.Helper()
	for letter, q := range map[string][2]string{"a": {"GET", "/docs/a/1"}, "b": {"GET", "/docs/b/1"}, "A": {"PUT", "/docs/a/2"}, "B": {"PUT", "/docs/b/2"}} {
		outcome := "AccessDenied"
		if strings.Contains(want, letter) {
			outcome = "ok"
		}
		w.expect(what+": "+q[0]+" "+q[1], w.s3(c, q[0], q[1]), outcome)
	}
}

// expectLogged waits for a line of the access log, which is written after the response.
func (w *world) expectLogged(want s3.Served) {
	w.Helper()
	wait.Until(w.TB, fmt.Sprintf("the access log has %+v", want), func() bool {
		return len(w.log.find(func(s s3.Served) bool {
			return want == s3.Served{Operation: s.Operation, KeyID: s.KeyID, Parent: s.Parent, Session: s.Session, Subject: s.Subject}
		})) > 0
	})
}
