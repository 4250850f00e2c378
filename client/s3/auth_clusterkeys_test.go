package s3_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// startSecure starts a cluster with TLS and opens clients with certificates of two roles.
func startSecure(t *testing.T) (operator, other *client.Client) {
	t.Helper()
	open := startSecureCluster(t)
	return open(trust.Admin, access.Key{}), open(trust.Client, access.Key{})
}

// startSecureCluster starts a cluster with TLS, and returns what opens its clients.
func startSecureCluster(t *testing.T) (open func(trust.Roles, access.Key) *client.Client) {
	t.Helper()
	tier.Need(t, tier.CI)
	a, dir := trusttest.New(t), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := embedded.Start(ctx, embedded.Config{Dir: dir, Metaservers: 1, Blockservers: 1, MetaTLS: a.Issue(trust.Meta), BlockTLS: a.Issue(trust.Block)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		closing, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := c.Close(closing); err != nil {
			t.Error(err)
		}
	})
	if err := os.WriteFile(filepath.Join(dir, "meta-1", "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(role trust.Roles, key access.Key) *client.Client {
		opened, err := client.Open(t.Context(), client.Config{Endpoints: c.Endpoints(), TLS: a.Issue(role), Key: key})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = opened.Close() })
		return opened
	}
}

// TestClusterKeys: S3 clients sign with the keys of the cluster, and each can do what its key allows.
func TestClusterKeys(t *testing.T) {
	operator, other := startSecure(t)
	if _, err := s3.NewClusterKeys(t.Context(), other); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a gateway without the rights of an operator: %v", err)
	}
	keys, err := s3.NewClusterKeys(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	gateway, err := s3.New(s3.Config{Client: operator, Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, c: operator, server: httptest.NewServer(gateway)}
	t.Cleanup(w.server.Close)

	ops := admin.New(operator)
	create := func(keep time.Duration, allow ...string) s3.OneKey {
		t.Helper()
		q := &pb.KeyCreateRequest{Name: "test", KeepMs: uint64(keep.Milliseconds())}
		for _, text := range allow {
			g, err := access.ParseGrant(text)
			if err != nil {
				t.Fatal(err)
			}
			q.Grants = append(q.Grants, identities.GrantToPB(g))
		}
		ans, err := ops.CreateKey(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		return s3.OneKey{ID: ans.GetKey().GetId(), Secret: ans.GetSecret()}
	}
	all, docs := create(0, "all:*"), create(0, "read,list:docs/public/", "write:docs/inbox/")
	w.key = all
	w.must(200, "PUT", "/docs", "")
	w.must(200, "PUT", "/other", "")
	w.must(200, "PUT", "/docs/public/a", "content")
	w.must(200, "PUT", "/docs/secret", "secret")
	w.key = docs
	for _, c := range []struct {
		method, path string
		status       int
	}{
		{"GET", "/docs/public/a", 200},
		{"GET", "/docs?prefix=public/", 200},
		{"PUT", "/docs/inbox/b", 200},
		{"HEAD", "/docs", 200},
		{"HEAD", "/other", 403},
		{"GET", "/docs/inbox/b", 403},
		{"GET", "/docs/secret", 403},
		{"GET", "/docs", 403},
		{"PUT", "/docs/public/a", 403},
		{"DELETE", "/docs/inbox/b", 403},
		{"DELETE", "/docs", 403},
		{"PUT", "/new", 403},
	} {
		if got := w.do(c.method, c.path, ""); got.status != c.status {
			t.Errorf("%s %s: status %d, not %d: %s", c.method, c.path, got.status, c.status, got.body)
		}
	}

	refused := func(what string, key s3.OneKey, code string) {
		t.Helper()
		w.key = key
		if got := w.do("GET", "/docs/public/a", ""); got.status != 403 || got.code() != code {
			t.Errorf("%s: %d %s", what, got.status, got.body)
		}
	}
	refused("a wrong secret", s3.OneKey{ID: docs.ID, Secret: all.Secret}, "SignatureDoesNotMatch")
	refused("an unknown key", s3.OneKey{ID: "ASHKAEBAGBAFAYDQQCIK", Secret: all.Secret}, "InvalidAccessKeyId")
	refused("a key of another kind", s3.OneKey{ID: "AKIAIOSFODNN7EXAMPLE", Secret: all.Secret}, "InvalidAccessKeyId")
	short := create(time.Millisecond, "all:*")
	waitForEnd(t, ops, short.ID)
	refused("an expired key", short, "InvalidAccessKeyId")

	// A link can do what its key may do.
	share := func(key s3.OneKey, name string, valid time.Duration) (string, error) {
		return s3.Share(t.Context(), nil, w.server.URL, key, "docs", name, valid)
	}
	link, err := share(docs, "public/a", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := http.NewRequestWithContext(t.Context(), http.MethodGet, link, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := w.send(plain); got.status != 200 || got.body != "content" {
		t.Errorf("%s: %d %s", link, got.status, got.body)
	}
	for what, c := range map[string]struct {
		key   s3.OneKey
		name  string
		valid time.Duration
		want  protocol.Kind
	}{
		"an object that does not exist": {docs, "public/none", time.Minute, protocol.NotFound},
		"an empty object":               {all, "inbox/b", time.Minute, 0},
		"not for this key":              {docs, "secret", time.Minute, protocol.Unauthorized},
		"a wrong secret":                {s3.OneKey{ID: docs.ID, Secret: all.Secret}, "public/a", time.Minute, protocol.Unauthorized},
		"the longest time":              {docs, "public/a", s3.MaxShare, 0},
		"a longer time":                 {docs, "public/a", s3.MaxShare + 1, protocol.InvalidArgument},
		"no time":                       {docs, "public/a", 0, protocol.InvalidArgument},
	} {
		if _, err := share(c.key, c.name, c.valid); protocol.KindOf(err) != c.want {
			t.Errorf("a link to %s: %v", what, err)
		}
	}

	rotated, err := ops.RotateKey(t.Context(), docs.ID, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{docs.Secret, rotated.GetSecret()} {
		w.key = s3.OneKey{ID: docs.ID, Secret: secret}
		w.must(200, "GET", "/docs/public/a", "")
	}
	if err := ops.RevokeKey(t.Context(), docs.ID); err != nil {
		t.Fatal(err)
	}
	refused("a revoked key", docs, "InvalidAccessKeyId")

	if _, err := keys.FindKey(t.Context(), all.ID, s3.SigningPlace{}); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a key without a signature: %v", err)
	}
}

func waitForEnd(t *testing.T, ops *admin.Client, id string) {
	t.Helper()
	for {
		if info, err := ops.Key(t.Context(), id); err != nil || info.GetEnded() {
			return
		}
	}
}

// TestAuditNamesClient: the audit names the key of an S3 client that has deleted or replaced an object, if the cluster
// has made the key.
func TestAuditNamesClient(t *testing.T) {
	operator, _ := startSecure(t)
	keys, err := s3.NewClusterKeys(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	made, err := admin.New(operator).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.All)}}})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, c: operator, key: s3.OneKey{ID: made.GetKey().GetId(), Secret: made.GetSecret()}}
	ofCluster, ofFile := w.serve(s3.Config{Keys: keys}), w.serve(s3.Config{Keys: w.key})
	w.server = ofCluster
	w.must(200, "PUT", "/docs", "")
	for _, name := range []string{"one", "many", "replaced", "file", "direct"} {
		w.must(200, "PUT", "/docs/"+name, "old")
	}
	w.must(204, "DELETE", "/docs/one", "")
	w.must(200, "POST", "/docs?delete", "<Delete><Object><Key>many</Key></Object></Delete>")
	// Clients send puts of the same moment as one batch.
	var puts sync.WaitGroup
	for range 8 {
		puts.Go(func() { w.do("PUT", "/docs/replaced", "new") })
	}
	puts.Wait()
	w.server = ofFile
	w.must(204, "DELETE", "/docs/file", "")
	if err := operator.Delete(t.Context(), "docs", "direct"); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]struct {
		rows int
		key  string
	}{
		"one": {1, w.key.ID}, "many": {1, w.key.ID}, "replaced": {8, w.key.ID}, "file": {1, ""}, "direct": {1, ""},
	} {
		rows := 0
		for row, err := range operator.Audit(t.Context(), client.AuditFilter{Bucket: "docs", Name: name}) {
			if rows++; err != nil || row.GetForKey() != want.key {
				t.Errorf("%s: the audit names %q, not %q: %v", name, row.GetForKey(), want.key, err)
			}
			if (row.GetClientFrom() == nil) != (name == "direct") || (row.GetForLocalKey() == w.key.ID) != (name == "file") {
				t.Errorf("%s: the row is %v", name, row)
			}
		}
		if rows != want.rows {
			t.Errorf("%s: the audit has %d rows, not %d", name, rows, want.rows)
		}
	}
}
