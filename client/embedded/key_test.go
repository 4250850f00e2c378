//go:build scenarios

package embedded

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	adminport "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// openWithKey opens a client that shows a key.
func openWithKey(t *testing.T, c *Cluster, files trust.Files, key access.Key) (*client.Client, error) {
	t.Helper()
	cl, err := client.Open(t.Context(), client.Config{Endpoints: c.Endpoints(), TLS: files, Key: key})
	if err == nil {
		t.Cleanup(func() { _ = cl.Close() })
	}
	return cl, err
}

// protectSecrets gives each metaserver the file that protects the secrets of keys.
func protectSecrets(t *testing.T, c *Cluster) {
	t.Helper()
	folders, err := filepath.Glob(filepath.Join(c.cfg.Dir, "meta-*"))
	if err != nil || len(folders) == 0 {
		t.Fatalf("no folders: %v", err)
	}
	for _, dir := range folders {
		if err := os.WriteFile(filepath.Join(dir, "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func putText(ctx context.Context, cl *client.Client, bucket, name string) error {
	_, err := cl.Put(ctx, bucket, name, strings.NewReader("text"))
	return err
}

// checkScope checks that cl may do what the grants write,list:docs and read:docs/public/ allow, and
// nothing else.
func checkScope(t *testing.T, how string, cl *client.Client) {
	t.Helper()
	ctx := t.Context()
	get := func(name string) error {
		r, err := cl.Get(ctx, "docs", name)
		if err == nil {
			err = r.Close()
		}
		return err
	}
	list := func(bucket string) error {
		for _, err := range cl.List(ctx, bucket) {
			return err
		}
		return nil
	}
	from := func(name string) client.Source { return client.Source{Bucket: "docs", Name: name} }
	copied := func(from client.Source, bucket string) error {
		_, err := cl.Copy(ctx, from, bucket, "copy")
		return err
	}
	// copyPage asks for a page of blocks, without having seen the object. The upload does not exist.
	copyPage := func(name string) error {
		err := cl.Ask(ctx, protocol.PathUploadCopy, &pb.UploadCopyRequest{Upload: make([]byte, 16), Sources: []*pb.CopySource{
			{Bucket: "docs", Name: "public/a"}, {Bucket: "docs", Name: name},
		}}, &pb.UploadAppendAnswer{})
		if errors.Is(err, client.ErrInvalidArgument) {
			return nil
		}
		return err
	}
	move := func() error {
		_, err := cl.Move(ctx, from("public/a"), "docs", "moved")
		return err
	}
	usage := func(bucket string) error {
		_, err := cl.Usage(ctx, bucket)
		return err
	}
	_, liftQuota := cl.SetBucket(ctx, "docs", client.BucketChange{QuotaBytes: new(int64(0))})
	for u, err := range cl.ListUsage(ctx) {
		if err != nil || u.Bucket != "docs" {
			t.Errorf("%s, the usage of %q is listed: %v", how, u.Bucket, err)
		}
	}
	for _, c := range []struct {
		what    string
		err     error
		refused bool
	}{
		{"write", putText(ctx, cl, "docs", "public/a"), false},
		{"list block references", cl.Ask(ctx, protocol.PathReferences, &pb.ReferencesRequest{Bucket: "docs"}, &pb.ReferencesAnswer{}), true},
		{"list fingerprints", cl.Ask(ctx, protocol.PathFingerprints, &pb.FingerprintRequest{Bucket: "docs", Ends: []string{""}}, &pb.FingerprintAnswer{}), true},
		{"copy", copied(from("public/a"), "docs"), false},
		{"copy to elsewhere", copied(from("public/a"), "other"), true},
		{"copy from elsewhere", copied(from("private"), "docs"), true},
		{"copy blocks", copyPage("public/b"), false},
		{"copy blocks from elsewhere", copyPage("private"), true},
		{"move, which deletes", move(), true},
		{"write elsewhere", putText(ctx, cl, "other", "a"), true},
		{"read", get("public/a"), false},
		{"read elsewhere", get("private"), true},
		{"list", list("docs"), false},
		{"usage", usage("docs"), false},
		{"usage elsewhere", usage("other"), true},
		{"check a quota", cl.CheckQuota(ctx, "docs", "a", 1), false},
		{"check a quota elsewhere", cl.CheckQuota(ctx, "other", "a", 1), true},
		{"lift the quota", liftQuota, true},
		{"list the buckets", list(""), true},
		{"delete", cl.Delete(ctx, "docs", "public/a"), true},
		{"revoke a key", admin.New(cl).RevokeKey(ctx, access.MakeID([10]byte{1})), true},
	} {
		if c.refused != errors.Is(c.err, client.ErrUnauthorized) || !c.refused && c.err != nil {
			t.Errorf("%s, %s: %v", how, c.what, c.err)
		}
	}
}

// TestKeys: a key may do what it was made for, however it is shown, and ends when it is revoked, also
// on open connections.
func TestKeys(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	all := openTLS(t, c, a.Issue(trust.Admin))
	operator := admin.New(all)
	q := &pb.KeyCreateRequest{Name: "app", Grants: []*pb.Grant{
		{Verbs: uint32(access.Write | access.List), Bucket: "docs"}, {Verbs: uint32(access.Read), Bucket: "docs", Prefix: "public/"},
	}}
	if _, err := operator.CreateKey(t.Context(), q); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "ashlar-secrets.key") {
		t.Fatalf("without a file that protects secrets: %v", err)
	}
	protectSecrets(t, c)
	made, err := operator.CreateKey(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	key := parseKey(t, made.GetKey().GetId(), made.GetSecret())
	certificate := a.Issue(trust.Client)
	withProof, err := openWithKey(t, c, certificate, key)
	if err != nil {
		t.Fatal(err)
	}
	// Who may list a name learns that it is missing, so docs/private has to exist.
	if err := errors.Join(putText(t.Context(), all, "unseen", "a"), putText(t.Context(), all, "docs", "private")); err != nil {
		t.Fatal(err)
	}
	checkScope(t, "with a proof", withProof)
	named := a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + key.ID})
	checkScope(t, "with a certificate", openTLS(t, c, named))
	_, err = openTLS(t, c, certificate).Put(t.Context(), protocol.BackupBucket, protocol.LatestBackup, strings.NewReader("x"), client.WithContentType(protocol.TypeBackup))
	if !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("a client that may write everywhere replaces the backup of the metadata: %v", err)
	}

	mistyped := a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + strings.ToLower(key.ID)})
	if _, err := openWithKey(t, c, mistyped, access.Key{}); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("a certificate with a mistake in the id: %v", err)
	}
	wrong := key
	wrong.Secret[0]++
	if _, err := openWithKey(t, c, certificate, wrong); !errors.Is(err, client.ErrUnauthorized) || !strings.Contains(err.Error(), "secret") {
		t.Errorf("a wrong secret: %v", err)
	}

	// The old secret is valid for as long as the rotation says.
	for _, keep := range []time.Duration{time.Hour, 0} {
		again, err := operator.RotateKey(t.Context(), key.ID, keep)
		if err != nil || again.GetSecret() == made.GetSecret() {
			t.Fatalf("rotate: %v", err)
		}
		if err := putText(t.Context(), withProof, "docs", "public/b"); (err == nil) != (keep > 0) {
			t.Errorf("the old secret is kept for %s: %v", keep, err)
		}
		if key.Secret, err = access.ParseSecret(again.GetSecret()); err != nil {
			t.Fatal(err)
		}
		if withProof, err = openWithKey(t, c, certificate, key); err != nil {
			t.Fatal(err)
		}
	}

	if err := operator.RevokeKey(t.Context(), key.ID); err != nil {
		t.Fatal(err)
	}
	if err := putText(t.Context(), withProof, "docs", "public/c"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("with a revoked key: %v", err)
	}
	rows := 0
	for row, err := range all.Audit(t.Context(), client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_KEY_REVOKED}}) {
		if rows++; err != nil || row.GetKey() != key.ID || !strings.HasPrefix(row.GetByCertificate(), "admin ") || !net.IP(row.GetFrom()).IsLoopback() {
			t.Errorf("the audit has %v, %v", row, err)
		}
	}
	if rows != 1 {
		t.Errorf("the audit has %d revoked keys", rows)
	}
	if _, err := operator.Key(t.Context(), key.ID); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("the revoked key: %v", err)
	}
}

// TestRotateOwnKey: whoever rotates the key that it uses gets the new secret, although the old one has
// ended.
func TestRotateOwnKey(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	protectSecrets(t, c)
	made, err := admin.New(openTLS(t, c, a.Issue(trust.Admin))).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.Admin)}}})
	if err != nil {
		t.Fatal(err)
	}
	certificate := a.Issue(trust.Client)
	open := func(secret string) *client.Client {
		t.Helper()
		cl, err := openWithKey(t, c, certificate, parseKey(t, made.GetKey().GetId(), secret))
		if err != nil {
			t.Fatal(err)
		}
		return cl
	}
	rotated, err := admin.New(open(made.GetSecret())).RotateKey(t.Context(), made.GetKey().GetId(), 0)
	if err != nil {
		t.Fatal(err)
	}
	open(rotated.GetSecret())
}

// TestKeyDeletesPrefix: a key sees and cancels only the deletes of prefixes that it may start.
func TestKeyDeletesPrefix(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	protectSecrets(t, c)
	all := openTLS(t, c, a.Issue(trust.Admin))
	clients := map[string]*client.Client{}
	for _, prefix := range []string{"mine/", "yours/"} {
		if err := putText(t.Context(), all, "docs", prefix+"a"); err != nil {
			t.Fatal(err)
		}
		made, err := admin.New(all).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.Delete), Bucket: "docs", Prefix: prefix}}})
		if err != nil {
			t.Fatal(err)
		}
		clients[prefix] = openTLS(t, c, a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + made.GetKey().GetId()}))
	}
	if _, err := clients["yours/"].DeletePrefix(t.Context(), "docs", "mine/"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("a prefix of another key: %v", err)
	}
	job, err := clients["mine/"].DeletePrefix(t.Context(), "docs", "mine/")
	if err != nil {
		t.Fatal(err)
	}
	if done, err := clients["mine/"].WaitPrefix(t.Context(), job, nil); err != nil || done.Objects != 1 {
		t.Errorf("its own job: %+v, %v", done, err)
	}
	if jobs, err := clients["yours/"].PrefixJobs(t.Context(), true); err != nil || len(jobs) != 0 {
		t.Errorf("another key sees %v, %v", jobs, err)
	}
	if err := clients["yours/"].CancelPrefix(t.Context(), job); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("another key cancels: %v", err)
	}
	if err := clients["mine/"].CancelPrefix(t.Context(), job); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("a job that has ended: %v", err)
	}
}

// TestRequireKeys: a cluster can refuse clients without a key. Servers and operators need none.
func TestRequireKeys(t *testing.T) {
	a := trusttest.New(t)
	cfg := quickConfig(t.TempDir())
	cfg.MetaTLS, cfg.BlockTLS, cfg.RequireKeys = a.Issue(trust.Meta), a.Issue(trust.Block), true
	c := start(t, cfg)
	protectSecrets(t, c)
	made, err := admin.New(openTLS(t, c, a.Issue(trust.Admin))).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.All)}}})
	if err != nil {
		t.Fatal(err)
	}
	key := parseKey(t, made.GetKey().GetId(), made.GetSecret())
	certificate := a.Issue(trust.Client)
	if _, err := openWithKey(t, c, certificate, access.Key{}); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("without a key: %v", err)
	}
	cl, err := openWithKey(t, c, certificate, key)
	if err == nil {
		err = putText(t.Context(), cl, "docs", "a")
	}
	if err != nil {
		t.Errorf("with a key: %v", err)
	}
}

// TestActForKey: the audit names the key for whose holder a client acts, but only if the client is an operator, by its
// certificate or by its key.
func TestActForKey(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	protectSecrets(t, c)
	operator := openTLS(t, c, a.Issue(trust.Admin))
	withKey := func(verbs access.Verbs) *client.Client {
		made, err := admin.New(operator).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(verbs)}}})
		if err != nil {
			t.Fatal(err)
		}
		cl, err := openWithKey(t, c, a.Issue(trust.Client), parseKey(t, made.GetKey().GetId(), made.GetSecret()))
		if err != nil {
			t.Fatal(err)
		}
		return cl
	}
	key := access.MakeID([10]byte{1})
	for name, by := range inorder.Of(map[string]struct {
		client  *client.Client
		key     string
		believe bool
	}{
		"admin-certificate": {operator, key, true},
		"admin-key":         {withKey(access.Admin), key, true},
		"certificate":       {openTLS(t, c, a.Issue(trust.Client)), key, false},
		"key":               {withKey(access.All), key, false},
		"no-key":            {operator, "nobody", false},
	}) {
		for _, moved := range []bool{false, true} {
			ctx := clientaddress.With(client.ForKey(t.Context(), by.key), netip.MustParseAddr("192.0.2.7"))
			err := putText(ctx, by.client, "docs", name)
			if err == nil && moved {
				_, err = by.client.Move(ctx, client.Source{Bucket: "docs", Name: name}, "docs", name+"-moved")
			} else if err == nil {
				err = by.client.Delete(ctx, "docs", name)
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		rows, named := 0, 0
		for row, err := range operator.Audit(t.Context(), client.AuditFilter{Bucket: "docs", Name: name}) {
			if err != nil {
				t.Fatal(err)
			}
			if rows++; row.GetForKey() == key {
				named++
			}
			if isOperator := by.client == operator || by.believe; isOperator != (row.GetClientFrom() != nil) {
				t.Errorf("%s: the audit names the address %v", name, row.GetClientFrom())
			}
		}
		if rows != 2 || by.believe != (named == rows) || !by.believe && named > 0 {
			t.Errorf("%s: the audit names the key in %d of %d rows", name, named, rows)
		}
	}
}

func parseKey(t *testing.T, id, secret string) access.Key {
	t.Helper()
	key, err := access.ParseKey(id + ":" + secret)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestKeyOnAdminPort: an admin key opens what an operator may use, also on the admin port. Other keys do
// not, and neither port shows a client what belongs to operators.
func TestKeyOnAdminPort(t *testing.T) {
	a := trusttest.New(t)
	c := startProtected(t, a)
	operator := admin.New(openTLS(t, c, a.Issue(trust.Admin)))
	certificate := a.Issue(trust.Client)
	source := trusttest.Open(t, certificate)
	isRefused := func(source *trust.Source, key access.Key) bool {
		h := rpc.NewClient(rpc.ClientConfig{Trust: source, Servers: trust.Meta, Key: key})
		defer h.Close()
		var q fasthttp.Request
		var resp fasthttp.Response
		var err error
		wait.Until(t, "a metaserver that leads is asked", func() bool {
			err = h.Do(t.Context(), c.AdminEndpoints()[waitForLeader(t, c)], "/debug/pprof/cmdline", &q, &resp)
			return resp.StatusCode() != http.StatusMisdirectedRequest && resp.StatusCode() != http.StatusServiceUnavailable
		})
		// The admin port does not repeat the id of the request, so this client takes no response as a success.
		if resp.StatusCode() != http.StatusOK && resp.StatusCode() != http.StatusUnauthorized {
			t.Errorf("answered %d, %v", resp.StatusCode(), err)
		}
		return resp.StatusCode() == http.StatusUnauthorized
	}
	if !isRefused(source, access.Key{}) {
		t.Error("a client without a key sees profiles")
	}
	for grant, refused := range map[access.Verbs]bool{access.Admin: false, access.All: true} {
		made, err := operator.CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(grant)}}})
		if err != nil {
			t.Fatal(err)
		}
		key := parseKey(t, made.GetKey().GetId(), made.GetSecret())
		if isRefused(source, key) != refused {
			t.Errorf("with a key that may %s, refused is not %v", grant, refused)
		}
		port := adminport.NewTLSClient(protocol.ID{}, source)
		port.UseKey(key)
		for range 2 { // the second request uses the same connection
			wait.Until(t, "a metaserver that leads is asked", func() bool {
				_, err = port.Hello(t.Context(), c.AdminEndpoints()[waitForLeader(t, c)])
				return protocol.KindOf(err) != protocol.NotLeader && protocol.KindOf(err) != protocol.Unavailable
			})
			if refused != (protocol.KindOf(err) == protocol.Unauthorized) {
				t.Errorf("a command with a key that may %s: %v", grant, err)
			}
		}
		port.Close()
		named := trusttest.Open(t, a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + key.ID}))
		if isRefused(named, access.Key{}) != refused {
			t.Errorf("with a certificate of a key that may %s, refused is not %v", grant, refused)
		}
	}
	for _, err := range openTLS(t, c, certificate).Audit(t.Context(), client.AuditFilter{}) {
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("a client reads the audit: %v", err)
		}
	}
}

// TestKeyCopiesPrefix: a copy of a prefix needs to read and list the source and to write the target, and a move
// also to delete the source. A key sees and cancels only the jobs that it may start.
func TestKeyCopiesPrefix(t *testing.T) {
	a := trusttest.New(t)
	c := startTLS(t, a)
	protectSecrets(t, c)
	all := openTLS(t, c, a.Issue(trust.Admin))
	if err := putText(t.Context(), all, "docs", "from/a"); err != nil {
		t.Fatal(err)
	}
	open := func(onSource, onTarget access.Verbs) *client.Client {
		t.Helper()
		made, err := admin.New(all).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{
			{Verbs: uint32(onSource), Bucket: "docs", Prefix: "from/"}, {Verbs: uint32(onTarget), Bucket: "other", Prefix: "to/"},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return openTLS(t, c, a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + made.GetKey().GetId()}))
	}
	copier := open(access.Read|access.List, access.Write)
	for _, wider := range [][2]string{{"from", "to/"}, {"from/", "to"}} {
		if _, err := copier.CopyPrefix(t.Context(), "docs", wider[0], "other", wider[1]); !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("from %s to %s: %v", wider[0], wider[1], err)
		}
	}
	if _, err := copier.MovePrefix(t.Context(), "docs", "from/", "other", "to/"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("a move without the right to delete: %v", err)
	}
	job, err := copier.CopyPrefix(t.Context(), "docs", "from/", "other", "to/")
	if err != nil {
		t.Fatal(err)
	}
	if done, err := copier.WaitPrefix(t.Context(), job, nil); err != nil || done.Objects != 1 {
		t.Errorf("its own job: %+v, %v", done, err)
	}
	for lacks, other := range inorder.Of(map[string]*client.Client{
		"read":  open(access.List|access.Delete, access.Write),
		"list":  open(access.Read|access.Delete, access.Write),
		"write": open(access.Read|access.List|access.Delete, access.Read),
	}) {
		if _, err := other.CopyPrefix(t.Context(), "docs", "from/", "other", "to/"); !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("a key without %s copies: %v", lacks, err)
		}
		if jobs, err := other.CopyJobs(t.Context(), true); err != nil || len(jobs) != 0 {
			t.Errorf("a key without %s sees %v, %v", lacks, jobs, err)
		}
		if err := other.CancelPrefix(t.Context(), job); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a key without %s cancels: %v", lacks, err)
		}
	}
}
