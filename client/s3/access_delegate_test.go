package s3_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// granted is a world whose gateway has only the grant gateway. Its c is an operator, and its key may do everything in
// the buckets of the default owner.
type granted struct {
	*world
	open func(trust.Roles, access.Key) *client.Client
	// own is the client of the gateway.
	own *client.Client
}

const everything = "all,purge,retain,bypass,configure:*"

func newGranted(t *testing.T) *granted {
	open := startSecureCluster(t)
	g := &granted{world: &world{t: t, c: open(trust.Admin, access.Key{})}, open: open}
	g.key, g.own = g.newKey("", everything), g.connect(g.newKey("", "gateway"))
	g.server = g.listen(g.gateway(s3.Config{AllowPublic: true}))
	return g
}

func (g *granted) in(t *testing.T) *granted { return &granted{g.world.in(t), g.open, g.own} }

func (g *granted) newKey(owner string, allow ...string) s3.OneKey {
	g.t.Helper()
	return g.newKeyWithPolicy(owner, "", allow...)
}

func (g *granted) newKeyWithPolicy(owner, policy string, allow ...string) s3.OneKey {
	g.t.Helper()
	q := &pb.KeyCreateRequest{Owner: owner, Policy: policy}
	for _, text := range allow {
		grant, err := access.ParseGrant(text)
		g.noError(err)
		q.Grants = append(q.Grants, identities.GrantToPB(grant))
	}
	ans, err := admin.New(g.c).CreateKey(g.t.Context(), q)
	g.noError(err)
	return s3.OneKey{ID: ans.GetKey().GetId(), Secret: ans.GetSecret()}
}

func (g *granted) noError(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *granted) secretOf(key s3.OneKey) access.Key {
	g.t.Helper()
	k, err := access.NewKey(key.ID, key.Secret)
	g.noError(err)
	return k
}

// connect returns a client of the SDK with this key.
func (g *granted) connect(key s3.OneKey) *client.Client { return g.open(trust.Client, g.secretOf(key)) }

// gateway returns a gateway that has the keys of the cluster and only the grant gateway, unless cfg says otherwise.
func (g *granted) gateway(cfg s3.Config) *s3.Gateway {
	g.t.Helper()
	if cfg.Client == nil {
		cfg.Client = g.own
	}
	if cfg.Keys == nil {
		keys, err := s3.NewClusterKeys(g.t.Context(), cfg.Client)
		g.noError(err)
		cfg.Keys = keys
	}
	gateway, err := s3.New(cfg)
	g.noError(err)
	return gateway
}

func (g *granted) listen(h http.Handler) *httptest.Server {
	server := httptest.NewServer(h)
	g.t.Cleanup(server.Close)
	return server
}

// as returns a world that signs with key.
func (g *granted) as(key s3.OneKey) *world {
	w := g.world.in(g.t)
	w.key = key
	return w
}

// setPolicy stores a policy of these statements, in which BUCKET stands for the ARN of the bucket.
func (w *world) setPolicy(bucket string, statements ...string) string {
	w.t.Helper()
	text := strings.ReplaceAll(`{"Version": "2012-10-17", "Statement": [`+strings.Join(statements, ",\n")+"]}", "BUCKET", "arn:aws:s3:::"+bucket)
	w.must(204, "PUT", "/"+bucket+"?policy", text)
	return text
}

func (w *world) responses(got reply, status int, code string) {
	w.t.Helper()
	if got.status != status || got.code() != code {
		w.t.Errorf("status %d, not %d %s: %s", got.status, status, code, got.body)
	}
}

// TestGatewayGrant runs its parts against one cluster, through a gateway that has only the grant gateway.
func TestGatewayGrant(t *testing.T) {
	shared := newGranted(t)
	for name, part := range inorder.Of(map[string]func(*testing.T, *granted){
		"ServesEverything": testServesEverything, "DoesNothingElse": testDoesNothingElse, "Tickets": testTickets, "EndOfSecret": testEndOfSecret,
		"PolicyOperations": testPolicyOperations, "MissingOrForbidden": testMissingOrForbidden, "NoResponseForOthers": testNoResponseForOthers,
		"ListingOnlyVersions": testListingOnlyVersions,
		"Facts":               testFacts, "FactsOfUploads": testFactsOfUploads, "OwnersOfKeys": testOwnersOfKeys, "Vouching": testVouching,
		"NotAdopted": testNotAdopted, "Renewal": testRenewal, "NoComplaintToStrangers": testNoComplaintToStrangers, "WriteOnly": testWriteOnly,
		"OldGateway": testOldGateway, "RightsToLocks": testRightsToLocks, "RequiredConditions": testRequiredConditions, "RefusedDeletes": testRefusedDeletes,
	}) {
		t.Run(name, func(t *testing.T) { part(t, shared.in(t)) })
	}
}

func testServesEverything(t *testing.T, g *granted) {
	for name, part := range inorder.Of(map[string]func(*testing.T, *world){
		"RoundTrip": testRoundTrip, "Copies": testCopies, "Lists": testLists, "DeleteObjects": testDeleteObjects, "CORS": testCORS,
		"Forms": testForms, "UploadLists": testUploadLists, "PartCopies": testPartCopies, "CompleteTwice": testCompleteTwice,
	}) {
		t.Run(name, func(t *testing.T) { part(t, g.world.in(t)) })
	}
	g.must(200, "PUT", "/older", "")
	g.mustRespondV2("version 2", "older", "")
	g.responses(g.postFormUntil("tomorrow", "older", ""), 400, "InvalidPolicyDocument")
	g.has(g.postFormUntil("2001-01-01T00:00:00Z", "older", ""), "AccessDenied", "has expired")
	id, sweeper := g.beginUpload("/older/abandoned"), g.gateway(s3.Config{KeepUploads: time.Millisecond})
	g.putPart("/older/abandoned", id, 1, "part")
	wait.Until(t, "the end of an abandoned upload", func() bool {
		g.must(200, "PUT", "/older/other", "") // Time is counted with each change.
		g.noError(errorOf(sweeper.EndAbandonedUploads(t.Context())))
		return g.do("GET", "/older/abandoned?uploadId="+id, "").code() == "NoSuchUpload"
	})
	g.mustLeaveNothing(id)

	g.must(204, "DELETE", "/older/form", "")
	rows := 0
	for row, err := range g.c.Audit(t.Context(), client.AuditFilter{Bucket: "older", Name: "form"}) {
		if rows++; err != nil || row.GetForKey() != g.key.ID || row.GetByKey() == "" || row.GetByKey() == g.key.ID {
			t.Errorf("the audit says that %q has deleted for %q: %v", row.GetByKey(), row.GetForKey(), err)
		}
	}
	if rows != 1 {
		t.Errorf("the audit has %d rows", rows)
	}
}

// fixedDelegate never gets another ticket.
type fixedDelegate []byte

func (d fixedDelegate) Delegation() []byte              { return d }
func (fixedDelegate) RenewTicket(context.Context) error { return client.ErrUnauthorized }

func (g *granted) acting(d access.Delegation) context.Context {
	g.t.Helper()
	encoded, err := d.Encode()
	g.noError(err)
	return client.ForDelegate(g.t.Context(), fixedDelegate(encoded))
}

func errorOf[T any](_ T, err error) error { return err }

func firstError[T any](all func(func(T, error) bool)) error {
	for _, err := range all {
		return err
	}
	return nil
}

func testDoesNothingElse(t *testing.T, g *granted) {
	ctx, c, ops := t.Context(), g.own, admin.New(g.own)
	g.must(200, "PUT", "/closed", "")
	g.must(200, "PUT", "/closed/a", "secret")
	g.check(g.c.Put(ctx, "of-the-sdk", "a", strings.NewReader("secret")))
	policy := client.BucketChange{Settings: &client.Settings{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Remove: true}}}
	refused := map[string]error{
		"list keys":          firstError(ops.Keys(ctx)),
		"make a key":         errorOf(ops.CreateKey(ctx, &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.All)}}})),
		"list nodes":         errorOf(ops.Nodes(ctx, false, false)),
		"read the audit":     firstError(c.Audit(ctx, client.AuditFilter{})),
		"create a bucket":    errorOf(c.CreateBucket(ctx, "new", client.BucketChange{})),
		"give a marker":      errorOf(c.Put(ctx, s3.StateBucket, "bucket/of-the-sdk", strings.NewReader(""))),
		"give an old ACL":    errorOf(c.Put(ctx, s3.StateBucket, "setting/of-the-sdk/bucket/acl", strings.NewReader(""))),
		"be a client's key":  errorOf(g.connect(g.key).Stat(g.acting(access.Delegation{}), "closed", "a")),
		"ask for the owners": errorOf(admin.New(g.connect(g.key)).FindUnknownOwners(ctx, []string{"bob"})),
	}
	for as, ctx := range map[string]context.Context{
		"itself":    ctx,
		"nobody":    g.acting(access.Delegation{}),
		"the owner": g.acting(access.Delegation{Key: g.key.ID, Owner: protocol.DefaultOwner, Verbs: access.All | access.Special}),
	} {
		for _, bucket := range []string{"closed", "of-the-sdk"} {
			in := " in " + bucket + " as " + as
			refused["stat"+in] = errorOf(c.Stat(ctx, bucket, "a"))
			refused["get"+in] = errorOf(c.Get(ctx, bucket, "a"))
			refused["list"+in] = firstError(c.List(ctx, bucket))
			refused["put"+in] = errorOf(c.Put(ctx, bucket, "b", strings.NewReader("")))
			refused["delete"+in] = c.Delete(ctx, bucket, "a")
			refused["change the policy"+in] = errorOf(c.SetBucket(ctx, bucket, policy))
			refused["delete the bucket"+in] = errorOf(c.DeleteBucket(ctx, bucket))
		}
	}
	for what, err := range refused {
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// askForTicket shows a signature that key has made on a day.
func (g *granted) askForTicket(c *client.Client, key s3.OneKey, day time.Time) *pb.KeyTicketAnswer {
	g.t.Helper()
	q := &pb.KeyTicketRequest{Id: key.ID, Day: day.UTC().Format("20060102"), Region: "here", Texts: [][]byte{[]byte("text")}, SupportsLoad: true}
	mac := hmac.New(sha256.New, g.secretOf(key).SigningKey(q.Day, q.Region, "s3"))
	mac.Write(q.Texts[0])
	q.Signature = mac.Sum(nil)
	ans, err := admin.New(c).Ticket(g.t.Context(), q)
	g.noError(err)
	if given := ans.GetOutcome() == pb.KeyTicketAnswer_GIVEN; given != (ans.GetTicket() != nil) || given != (ans.GetSigningKey() != nil) {
		g.t.Errorf("the outcome %v comes with %v", ans.GetOutcome(), ans)
	}
	return ans
}

func testTickets(t *testing.T, g *granted) {
	now, old := time.Now(), time.Now().AddDate(0, 0, -10)
	root := g.newKey("", "admin")
	for what, c := range map[string]struct {
		ans  *pb.KeyTicketAnswer
		want pb.KeyTicketAnswer_Outcome
	}{
		"a week ago":         {g.askForTicket(g.own, root, now.AddDate(0, 0, -7)), pb.KeyTicketAnswer_GIVEN},
		"earlier":            {g.askForTicket(g.own, root, old), pb.KeyTicketAnswer_OLD_SIGNATURE},
		"earlier, operator":  {g.askForTicket(g.c, root, old), pb.KeyTicketAnswer_GIVEN},
		"another secret":     {g.askForTicket(g.own, s3.OneKey{ID: root.ID, Secret: g.key.Secret}, now), pb.KeyTicketAnswer_WRONG_SIGNATURE},
		"no such key":        {g.askForTicket(g.own, s3.OneKey{ID: "nobody", Secret: "x"}, now), pb.KeyTicketAnswer_NO_KEY},
		"not from a gateway": {g.askForTicket(g.connect(g.key), root, now), pb.KeyTicketAnswer_NOT_A_GATEWAY},
	} {
		if c.ans.GetOutcome() != c.want {
			t.Errorf("%s: %v, not %v", what, c.ans.GetOutcome(), c.want)
		}
	}

	ctx := g.acting(access.Delegation{Ticket: access.Ticket(g.askForTicket(g.own, root, now).GetTicket())})
	g.must(200, "PUT", "/tickets", "")
	g.check(g.own.Put(ctx, "tickets", "a", strings.NewReader("content")))
	gatewayID := g.newKey("", "gateway")
	other := g.connect(gatewayID)
	ticketUntil := func(until time.Time) context.Context {
		return g.acting(access.Delegation{Ticket: g.secretOf(root).GiveTicket(gatewayID.ID, until)})
	}
	g.check(other.Stat(ticketUntil(now.Add(time.Hour)), "tickets", "a"))
	for what, err := range map[string]error{
		"a ticket that has ended":        errorOf(other.Stat(ticketUntil(now.Add(-time.Hour)), "tickets", "a")),
		"the ticket of another gateway":  errorOf(other.Stat(ctx, "tickets", "a")),
		"an operator's, to list keys":    firstError(admin.New(g.own).Keys(ctx)),
		"an operator's, to set an owner": errorOf(g.own.SetBucket(ctx, "tickets", client.BucketChange{Owner: new("bob")})),
	} {
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// testRenewal: clients do not notice that a ticket has run out, also in the middle of an upload.
func testRenewal(t *testing.T, g *granted) {
	own, w := g.newKey("", "gateway"), g.as(g.key)
	gateway := g.gateway(s3.Config{Client: g.connect(own)})
	w.server = g.listen(gateway)
	w.must(200, "PUT", "/renewal", "")
	withTicketUntil := func(until time.Time, what string, request func()) {
		short := g.secretOf(g.key).GiveTicket(own.ID, until)
		gateway.SwapTicket(short)
		if request(); !gateway.SwapTicket(short) {
			t.Errorf("%s: the gateway has no new ticket", what)
		}
	}
	ended, large := time.Now().Add(-time.Minute), strings.Repeat("large", 1<<20)
	for _, c := range []struct{ method, path, body, want string }{
		{"PUT", "/renewal/small", "small", ""},
		{"GET", "/renewal/small", "", "small"},
		{"GET", "/renewal", "", "<Key>small<"},
		{"POST", "/renewal?delete", "<Delete><Object><Key>small</Key></Object></Delete>", "<Deleted><Key>small<"},
	} {
		withTicketUntil(ended, c.method+" "+c.path, func() { w.has(w.must(200, c.method, c.path, c.body), c.want) })
	}

	until := time.Now().Add(time.Second)
	withTicketUntil(until, "a slow upload", func() {
		r := w.request("PUT", "/renewal/slow", large)
		pause := readerFunc(func([]byte) (int, error) {
			wait.For(func() bool { return time.Now().After(until) })
			return 0, io.EOF
		})
		r.Body = io.NopCloser(io.MultiReader(strings.NewReader(large[1:]), pause, strings.NewReader(large[:1])))
		sign(r, w.key, time.Now(), "")
		w.responses(w.send(r), 200, "")
	})
	withTicketUntil(ended, "a large download", func() {
		if got := w.must(200, "GET", "/renewal/slow", ""); got.body != large[1:]+large[:1] {
			t.Errorf("the slow upload has %d bytes, or other ones", len(got.body))
		}
	})
}

// testEndOfSecret: a ticket ends at once with its secret or its key, also in the middle of an upload.
func testEndOfSecret(t *testing.T, g *granted) {
	ops, old := admin.New(g.c), g.as(g.newKey("", "all:ending"))
	old.must(200, "PUT", "/ending", "")
	old.must(200, "PUT", "/ending/a", "content")
	rotate := func(keepOld time.Duration) *world {
		ans, err := ops.RotateKey(t.Context(), old.key.ID, keepOld)
		g.noError(err)
		return g.as(s3.OneKey{ID: old.key.ID, Secret: ans.GetSecret()})
	}
	second := rotate(time.Hour)
	for _, w := range []*world{second, old, second} {
		w.must(200, "GET", "/ending/a", "")
	}
	third := rotate(0)
	g.responses(second.do("GET", "/ending/a", ""), 403, "SignatureDoesNotMatch")
	g.responses(old.do("PUT", "/ending/a", ""), 403, "SignatureDoesNotMatch")
	third.must(200, "GET", "/ending/a", "")

	r := third.request("PUT", "/ending/late", "")
	r.ContentLength, r.Body = 1, io.NopCloser(readerFunc(func(p []byte) (int, error) {
		return copy(p, "x"), ops.RevokeKey(t.Context(), old.key.ID)
	}))
	r.Body = io.NopCloser(io.LimitReader(r.Body, 1))
	sign(r, third.key, time.Now(), "")
	g.responses(third.send(r), 403, "InvalidAccessKeyId")
	g.must(404, "GET", "/ending/late", "")
}

const publicRead = `{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "BUCKET/public/*"}`

func testPolicyOperations(t *testing.T, g *granted) {
	g.check(g.c.Put(t.Context(), "site", "public/a", strings.NewReader("content")))
	g.responses(g.do("GET", "/site?policy", ""), 404, "NoSuchBucketPolicy")
	g.must(204, "DELETE", "/site?policy", "")
	g.responses(g.anonymous("GET", "/site/public/a", ""), 403, "AccessDenied")
	for _, text := range []string{"", "{}", `{"Statement": [` + publicRead + "]}", strings.Repeat(" ", access.MaxPolicySize+1)} {
		g.responses(g.do("PUT", "/site?policy", text), 400, "MalformedPolicy")
	}
	g.has(g.must(200, "GET", "/site?policyStatus", ""), "<IsPublic>false<")

	text := g.setPolicy("site", publicRead)
	if got := g.must(200, "GET", "/site?policy", ""); got.body != text {
		t.Errorf("the policy comes back as %s", got.body)
	}
	g.has(g.must(200, "GET", "/site?policyStatus", ""), "<IsPublic>true<")
	g.responses(g.anonymous("GET", "/site/public/a", ""), 200, "")
	g.responses(g.anonymous("GET", "/site?policy", ""), 403, "AccessDenied")

	// Released keys gain no power, and a gateway without --allow-public stays closed.
	released := g.as(g.newKey("", "all:*"))
	g.responses(released.do("PUT", "/site?policy", text), 403, "AccessDenied")
	g.responses(released.do("DELETE", "/site?policy", ""), 403, "AccessDenied")
	closed := g.as(g.key)
	closed.server = g.listen(g.gateway(s3.Config{}))
	g.responses(closed.anonymous("GET", "/site/public/a", ""), 403, "AccessDenied")
	closed.has(closed.must(403, "PUT", "/site?policy", text), "--allow-public")

	g.must(204, "DELETE", "/site?policy", "")
	g.responses(g.anonymous("GET", "/site/public/a", ""), 403, "AccessDenied")
}

// testListingOnlyVersions: the action is enough in a bucket that never had versioning, too.
func testListingOnlyVersions(_ *testing.T, g *granted) {
	for _, path := range []string{"/unversioned", "/unversioned/a", "/unversioned/b"} {
		g.must(200, "PUT", path, "")
	}
	bob := g.as(g.newKey("bob", everything))
	bob.has(bob.must(403, "GET", "/unversioned?versions", ""), "s3:ListBucketVersions")
	g.setPolicy("unversioned", `{"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucketVersions", "Resource": "BUCKET"}`)
	bob.has(bob.must(200, "GET", "/unversioned?versions&max-keys=1", ""), "<Key>a</Key>", "<VersionId>null</VersionId>", "<IsTruncated>true<")
	bob.has(bob.must(200, "GET", "/unversioned?versions&max-keys=1&key-marker=a&version-id-marker=null", ""), "<Key>b</Key>")
	bob.must(403, "GET", "/unversioned", "")
}

// testMissingOrForbidden: only who may list a name learns that it is missing.
func testMissingOrForbidden(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/hidden", "")
	g.must(200, "PUT", "/hidden/listed/a", "")
	g.setPolicy("hidden", `{"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "BUCKET", "Condition": {"StringLike": {"s3:prefix": "listed/*"}}}`)
	bob := g.as(g.newKey("bob", everything))
	for _, c := range []struct {
		path, code string
		status     int
	}{
		{"/hidden/listed/none", "NoSuchKey", 404},
		{"/hidden/listed/none?acl", "NoSuchKey", 404},
		{"/hidden/listed/a", "AccessDenied", 403},
		{"/hidden/none", "AccessDenied", 403},
		{"/hidden/none?tagging", "AccessDenied", 403},
		{"/hidden/none?uploadId=" + strings.Repeat("0", 32), "AccessDenied", 403},
		{"/hidden?prefix=listed/", "", 200},
		{"/hidden?prefix=other/", "AccessDenied", 403},
		{"/hidden?location", "AccessDenied", 403},
		{"/absent/a", "NoSuchBucket", 404},
	} {
		// The first gateway has not seen the bucket yet.
		for _, bob.server = range []*httptest.Server{g.listen(g.gateway(s3.Config{AllowPublic: true})), g.server} {
			g.responses(bob.do("GET", c.path, ""), c.status, c.code)
			g.responses(bob.anonymous("GET", c.path, ""), c.status, c.code)
		}
	}
	g.responses(bob.do("PUT", "/hidden/a?partNumber=1&uploadId="+strings.Repeat("0", 32), ""), 403, "AccessDenied")
}

// testNoComplaintToStrangers: operations that are decided late tell only those who may send them what is wrong.
func testNoComplaintToStrangers(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/quiet", "")
	g.must(200, "PUT", "/quiet/a", "")
	bob := g.as(g.newKey("bob", everything))
	for _, c := range []struct {
		method, path, body, code string
		status                   int
	}{
		{"PUT", "/quiet/a?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>", "InvalidRequest", 400},
		{"PUT", "/quiet/a?tagging", "", "MalformedXML", 400},
		{"PUT", "/quiet/none?tagging", "<Tagging><TagSet></TagSet></Tagging>", "NoSuchKey", 404},
		{"POST", "/quiet?delete", "", "MalformedXML", 400},
		{"POST", "/quiet/a?uploadId=none", completion("none"), "NoSuchUpload", 404},
	} {
		g.responses(g.do(c.method, c.path, c.body), c.status, c.code)
		g.responses(bob.do(c.method, c.path, c.body), 403, "AccessDenied")
		g.responses(bob.anonymous(c.method, c.path, c.body), 403, "AccessDenied")
	}
}

// testWriteOnly: a write may look its own object up, but no copy brings the content to who may not read it.
func testWriteOnly(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/dropbox", "")
	writer := g.as(g.newKey("", "write:dropbox"))
	for _, content := range []string{"small", strings.Repeat("large", 1<<16)} {
		etag := writer.must(200, "PUT", "/dropbox/a", content).header.Get("ETag")
		writer.must(200, "PUT", "/dropbox/a", content, "If-Match", etag)
		source := []string{"X-Amz-Copy-Source", "dropbox/a", "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Acl", "public-read"}
		writer.must(403, "PUT", "/dropbox/a", "", source...)
		writer.must(403, "PUT", "/dropbox/b", "", source...)
		id := writer.beginUpload("/dropbox/a")
		writer.must(403, "PUT", "/dropbox/a?partNumber=1&uploadId="+id, "", source[:2]...)
		writer.must(403, "PUT", "/dropbox/a?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "dropbox/a", "X-Amz-Copy-Source-Range", "bytes=1-2")
		writer.must(204, "DELETE", "/dropbox/a?uploadId="+id, "")
		for _, path := range []string{"/dropbox/a", "/dropbox/a?attributes", "/dropbox/a?tagging", "/dropbox/a?acl"} {
			writer.must(403, "GET", path, "")
		}
		writer.must(403, "HEAD", "/dropbox/a", "")
	}
	for allow, sees := range map[string]bool{"write:dropbox": true, "list:*": true, "read,write,delete:*": false} {
		if got := g.as(g.newKey("", allow)).must(200, "GET", "/", ""); strings.Contains(got.body, "<Name>dropbox<") != sees {
			g.t.Errorf("the buckets of a key with %s: %s", allow, got.body)
		}
	}
}

// testNoResponseForOthers: lookups and commits of different clients share batches, and blocks share the cache.
func testNoResponseForOthers(t *testing.T, g *granted) {
	g.must(200, "PUT", "/shared", "")
	g.must(200, "PUT", "/shared/a", strings.Repeat("secret", 1000))
	denied := g.newKey("", "all:*")
	g.setPolicy("shared", `{"Effect": "Deny", "Principal": {"AWS": "`+denied.ID+`"}, "Action": "s3:*", "Resource": "BUCKET/*"}`)
	var all sync.WaitGroup
	for i := range 16 {
		w, want := g.as(g.key), 200
		if i%2 == 1 {
			w, want = g.as(denied), 403
		}
		all.Go(func() {
			for range 10 {
				get, put := w.do("GET", "/shared/a", ""), w.do("PUT", fmt.Sprint("/shared/", i), "")
				if anonymous := w.anonymous("GET", "/shared/a", ""); get.status != want || put.status != want || anonymous.status != 403 {
					t.Errorf("client %d: get %d, put %d, anonymous %d", i, get.status, put.status, anonymous.status)
				}
			}
		})
	}
	all.Wait()
}

func testFacts(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/facts", "")
	allow := func(name, condition string) string {
		g.must(200, "PUT", "/facts/"+name, "")
		return `{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "BUCKET/` + name + `", "Condition": ` + condition + "}"
	}
	g.setPolicy("facts",
		allow("office", `{"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}`), allow("tls", `{"Bool": {"aws:SecureTransport": "true"}}`),
		allow("page", `{"StringLike": {"aws:Referer": "https://example.org/*"}}`),
		allow("private", `{"IpAddress": {"aws:SourceIp": ["127.0.0.0/8", "::1", "10.0.0.0/8"]}}`), allow("unless-banned", "{}"),
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "BUCKET/unless-banned", "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.7"}}}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*", "Condition": {"StringLike": {"s3:x-amz-copy-source": "facts/office"}}}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*", "Condition": {"StringEquals": {"s3:authType": "POST"}}}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "BUCKET/*", "Condition": {"StringEquals": {"s3:signatureversion": "AWS"}}}`,
	)
	proxies, err := s3.ParseProxies([]string{"127.0.0.1", "::1"})
	g.noError(err)
	proxied, secure := g.as(g.key), g.as(g.key)
	proxied.server = g.listen(g.gateway(s3.Config{AllowPublic: true, TrustedProxies: proxies}))
	secure.server = httptest.NewTLSServer(g.gateway(s3.Config{AllowPublic: true}))
	defer secure.server.Close()
	for w, status := range map[*world]int{proxied: 200, g.world: 403} { // Only a trusted proxy is believed.
		for name, header := range map[string][]string{"office": {"X-Forwarded-For", "192.0.2.7"}, "tls": {"X-Forwarded-Proto", "https"}} {
			if got := w.anonymous("GET", "/facts/"+name, "", header...); got.status != status {
				g.t.Errorf("%v: status %d, not %d", header, got.status, status)
			}
			g.responses(w.anonymous("GET", "/facts/"+name, ""), 403, "AccessDenied")
		}
	}
	for _, name := range []string{"/facts/private", "/facts/unless-banned"} { // What nobody vouches for can only restrict.
		for _, w := range []*world{proxied, g.world} {
			g.responses(w.anonymous("GET", name, "", "X-Forwarded-For", "10.0.0.1"), 200, "")
			g.responses(w.anonymous("GET", name, "", "X-Forwarded-For", "192.0.2.7, 10.0.0.1"), 403, "AccessDenied")
			g.responses(w.anonymous("GET", name, "", "X-Real-IP", "192.0.2.7"), 403, "AccessDenied")
		}
		g.responses(g.anonymous("GET", name, "", "X-Forwarded-For", "10.0.0.1", "Forwarded", "for=192.0.2.7"), 403, "AccessDenied")
		g.responses(g.anonymous("GET", name, "", "X-Forwarded-For", strings.Repeat("10.0.0.1, ", 200)+"192.0.2.7"), 403, "AccessDenied")
	}
	g.responses(proxied.anonymous("GET", "/facts/private", "", "X-Forwarded-For", "unknown, 10.0.0.1"), 200, "") // as Squid sends it
	g.responses(g.anonymous("GET", "/facts/private", "", "X-Forwarded-For", "unknown, 10.0.0.1"), 200, "")
	for _, hidden := range []string{"for=unknown", "for=_hidden"} {
		g.responses(g.anonymous("GET", "/facts/private", "", "Forwarded", hidden), 403, "AccessDenied")
		g.responses(g.anonymous("GET", "/facts/private", "", "Forwarded", hidden, "X-Real-IP", "10.0.0.1"), 200, "")
	}
	g.responses(secure.anonymous("GET", "/facts/tls", ""), 200, "")
	g.responses(g.anonymous("GET", "/facts/page", "", "Referer", "https://example.org/a"), 200, "")
	g.responses(g.anonymous("GET", "/facts/page", ""), 403, "AccessDenied")
	g.must(200, "PUT", "/facts/copy", "", "X-Amz-Copy-Source", "facts/page")
	for _, source := range []string{"facts/office", "/facts/%6Fffice", "facts/office?versionId=null"} {
		g.must(403, "PUT", "/facts/copy", "", "X-Amz-Copy-Source", source)
	}
	g.responses(g.postForm("facts", ""), 403, "AccessDenied")
	g.responses(g.anonymous("GET", "/facts/page?"+g.linkV2("GET", time.Hour, "/facts/page"), ""), 403, "AccessDenied")
}

// testRequiredConditions: only a condition that takes effect satisfies a policy that asks for one.
func testRequiredConditions(t *testing.T, g *granted) {
	g.must(200, "PUT", "/once", "")
	g.setPolicy("once",
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*", "Condition": {"Null": {"s3:if-none-match": "true"}}}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "BUCKET/a", "Condition": {"Null": {"s3:if-match": "true"}}}`,
	)
	etag := g.must(200, "PUT", "/once/a", "first", "If-None-Match", "*").header.Get("ETag")
	g.must(403, "PUT", "/once/a", "second")
	g.must(403, "PUT", "/once/a", "second", "If-None-Match", `"other"`)
	g.has(g.must(200, "POST", "/once?delete", deleteA, "If-Match", `"other"`), "<Code>AccessDenied<")
	g.must(204, "DELETE", "/once/a", "", "If-Match", etag)

	g.must(200, "PUT", "/once/b", "", "If-None-Match", "*")
	g.check(g.connect(g.key).Move(t.Context(), client.Source{Bucket: "once", Name: "b"}, "once", "c", client.IfAbsent()))
}

const deleteA = "<Delete><Object><Key>a</Key></Object></Delete>"

// testRefusedDeletes: only a client that may delete something makes a bucket of the SDK stay.
func testRefusedDeletes(t *testing.T, g *granted) {
	g.check(g.c.Put(t.Context(), "implicit", "a", strings.NewReader("")))
	for _, key := range []s3.OneKey{g.newKey("", "read:implicit"), g.newKey("bob", everything)} {
		g.has(g.as(key).must(200, "POST", "/implicit?delete", deleteA), "<Code>AccessDenied<")
	}
	if b, err := g.c.Bucket(t.Context(), "implicit"); err != nil || b.State != client.BucketImplicit {
		t.Errorf("the bucket is %v: %v", b.State, err)
	}
	both := "<Delete><Object><Key>b</Key></Object><Object><Key>a</Key></Object></Delete>"
	g.has(g.as(g.newKey("", "delete:implicit/a")).must(200, "POST", "/implicit?delete", both), "<Deleted><Key>a<")
	g.must(200, "HEAD", "/implicit", "")
}

// testFactsOfUploads: all steps of a multipart upload are decided as its first, and a Deny stops one that has begun.
func testFactsOfUploads(_ *testing.T, g *granted) {
	g.must(200, "PUT", "/inbox", "", "X-Amz-Object-Ownership", "BucketOwnerPreferred")
	g.setPolicy("inbox", `{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*",
		"Condition": {"StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control", "s3:RequestObjectTag/from": "bob"}}}`,
		`{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObjectTagging", "Resource": "BUCKET/*", "Condition": {"StringEquals": {"s3:RequestObjectTag/seen": "yes"}}}`)
	bob, wanted := g.as(g.newKey("bob", everything)), []string{"X-Amz-Acl", "bucket-owner-full-control", "X-Amz-Tagging", "from=bob"}
	bob.must(403, "POST", "/inbox/a?uploads", "", wanted[:2]...)
	bob.must(200, "PUT", "/inbox/small", "", wanted...)
	id, late := bob.beginUpload("/inbox/a", wanted...), bob.beginUpload("/inbox/late", wanted...)
	bob.must(200, "POST", "/inbox/a?uploadId="+id, completion(bob.putPart("/inbox/a", id, 1, "content")))
	g.has(g.must(200, "GET", "/inbox/a?acl", ""), "<Owner><ID>ashlar<")
	bob.must(403, "GET", "/inbox/a", "")
	tags := `<Tagging><TagSet><Tag><Key>seen</Key><Value>%s</Value></Tag></TagSet></Tagging>`
	bob.must(403, "PUT", "/inbox/a?tagging", fmt.Sprintf(tags, "no"), "X-Amz-Tagging", "seen=yes")
	bob.must(200, "PUT", "/inbox/a?tagging", fmt.Sprintf(tags, "yes"))

	etag := bob.putPart("/inbox/late", late, 1, "content")
	g.setPolicy("inbox", `{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*", "Condition": {"StringEquals": {"s3:x-amz-acl": "private"}}}`)
	bob.must(403, "POST", "/inbox/late?uploadId="+late, completion(etag), "X-Amz-Acl", "private") // The header changes nothing here.
	g.must(204, "DELETE", "/inbox?policy", "")
	bob.must(403, "PUT", "/inbox/late?partNumber=2&uploadId="+late, "")
	bob.must(403, "POST", "/inbox/late?uploadId="+late, completion(etag))
	bob.must(403, "DELETE", "/inbox/late?uploadId="+late, "")

	g.must(200, "PUT", "/enforced", "", "X-Amz-Object-Ownership", "BucketOwnerEnforced")
	writer := g.as(g.newKey("bob", "write:enforced"))
	g.has(writer.must(200, "GET", "/enforced/a?uploadId="+writer.beginUpload("/enforced/a"), ""), "<Owner><ID>ashlar<")
}

func testOwnersOfKeys(t *testing.T, g *granted) {
	carol, dave := g.as(g.newKey("carol", everything)), g.as(g.newKey("dave", everything))
	carol.must(200, "PUT", "/carols", "")
	carol.must(200, "PUT", "/carols/a", "")
	g.responses(dave.do("PUT", "/carols", ""), 409, "BucketAlreadyExists")
	g.responses(g.do("GET", "/carols/a", ""), 403, "AccessDenied")
	carol.has(carol.must(200, "GET", "/", ""), "<Owner><ID>carol<", "<Name>carols<")
	if got := dave.must(200, "GET", "/", ""); strings.Contains(got.body, "<Name>") {
		t.Errorf("dave's buckets: %s", got.body)
	}
	acl := `<AccessControlPolicy><AccessControlList><Grant><Grantee><ID>%s</ID></Grantee><Permission>WRITE</Permission></Grant></AccessControlList></AccessControlPolicy>`
	g.responses(carol.do("PUT", "/carols?acl", fmt.Sprintf(acl, "dav")), 400, "InvalidArgument")
	carol.must(200, "PUT", "/carols?acl", fmt.Sprintf(acl, "dave"))
	dave.must(200, "PUT", "/carols/b", "")
	carol.has(carol.must(200, "GET", "/carols", ""), "<Owner><ID>carol<", "<Owner><ID>dave<")
	dave.must(200, "POST", "/carols?delete", "<Delete><Object><Key>a</Key></Object><Object><Key>b</Key></Object></Delete>")
	carol.must(204, "DELETE", "/carols", "")
}

// testVouching: a key of a file can do no more than the gateway's own key, and policies hold for it.
func testVouching(_ *testing.T, g *granted) {
	for _, bucket := range []string{"vouched", "beyond"} {
		g.must(200, "PUT", "/"+bucket, "")
	}
	g.setPolicy("vouched", `{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET/*", "Condition": {"StringEquals": {"aws:UserAgent": "old"}}}`)
	w := g.as(s3.OneKey{ID: "file", Secret: "secret"})
	w.server = g.listen(g.gateway(s3.Config{Client: g.connect(g.newKey("", "gateway", "all:vouched")), Keys: w.key}))
	w.must(200, "PUT", "/vouched/a", "")
	w.must(403, "PUT", "/vouched/a", "", "User-Agent", "old")
	w.must(403, "PUT", "/beyond/a", "")
	w.must(403, "DELETE", "/vouched?policy", "")

	// Without the grant, the gateway acts as itself, as released ones do.
	w.server = g.listen(g.gateway(s3.Config{Client: g.connect(g.newKey("", "all:vouched", "all:"+s3.StateBucket)), Keys: w.key}))
	w.must(200, "POST", "/vouched/b?uploads", "")
	w.must(200, "GET", "/vouched/a", "")
	w.must(403, "PUT", "/beyond/a", "")

	// It lends its verb purge only to the bucket's owner.
	g.must(200, "PUT", "/lent", "", "X-Amz-Acl", "public-read-write")
	g.must(200, "PUT", "/lent?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	id := g.must(200, "PUT", "/lent/a", "").header.Get("X-Amz-Version-Id")
	w.server = g.listen(g.gateway(s3.Config{Client: g.connect(g.newKey("", "all,purge:lent", "all:"+s3.StateBucket)), Keys: w.key, AllowPublic: true}))
	w.responses(w.anonymous("DELETE", "/lent/a", ""), 204, "")
	w.responses(w.anonymous("DELETE", "/lent/a?versionId="+id, ""), 403, "AccessDenied")
	w.has(w.anonymous("POST", "/lent?delete", "<Delete><Object><Key>a</Key><VersionId>"+id+"</VersionId></Object></Delete>"), "<Code>AccessDenied<")
	w.must(204, "DELETE", "/lent/a?versionId="+id, "")
}

// testNotAdopted: a gateway without an operator's rights refuses nobody whom an ACL outside the log may allow.
func testNotAdopted(t *testing.T, g *granted) {
	gateway := g.gateway(s3.Config{AllowPublic: true})
	gateway.WaitForAdoption(0)
	g.server = g.listen(gateway)
	g.fillOldBucket("marked")
	stranger := g.as(g.newKey("erin", everything))
	for _, got := range []reply{g.anonymous("GET", "/marked/opened", ""), stranger.do("GET", "/marked/opened", ""), g.do("GET", "/marked/opened", "")} {
		g.responses(got, 503, "SlowDown")
	}
	g.adopt("marked")
	g.checkOldBucket("marked")
	stranger.must(200, "GET", "/marked/opened", "")

	// The leader would adopt whatever is planted.
	g.check(g.c.Put(t.Context(), "not-marked", "name", strings.NewReader("secret")))
	planter := g.connect(g.newKey("", "all:"+s3.StateBucket))
	for _, name := range []string{"bucket/not-marked", "setting/not-marked/bucket/acl"} {
		if _, err := planter.Put(t.Context(), s3.StateBucket, name, strings.NewReader("")); !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// testOldGateway: a gateway that would enforce no rate limits gets no ticket.
func testOldGateway(t *testing.T, g *granted) {
	_, err := admin.New(g.own).Ticket(t.Context(), &pb.KeyTicketRequest{Id: g.key.ID, Day: "20260102"})
	if protocol.KindOf(err) != protocol.Unsupported || !strings.Contains(err.Error(), "upgrade it") {
		t.Error(err)
	}
}
