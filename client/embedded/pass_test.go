//go:build scenarios

package embedded

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// startProtected starts a cluster whose blockservers ask clients for passes.
func startProtected(t *testing.T, a *trusttest.Authority) *Cluster {
	t.Helper()
	root := t.TempDir()
	for i := range protocol.MaxMetaservers {
		dir := filepath.Join(root, fmt.Sprintf("meta-%d", i+1))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg := quickConfig(root)
	cfg.MetaTLS, cfg.BlockTLS = a.Issue(trust.Meta), a.Issue(trust.Block)
	cfg.passNotice = time.Nanosecond
	return start(t, cfg)
}

// askNode sends a request for a block to the first blockserver that knows it, and returns the kind of the
// error; "" for a success.
func askNode(t *testing.T, c *Cluster, h *http.Client, method string, block protocol.Hash, pass []byte, body string) string {
	t.Helper()
	kind := ""
	for _, addr := range c.BlockEndpoints() {
		req, err := http.NewRequestWithContext(t.Context(), method, "https://"+addr+protocol.PathBlocks+"/"+block.String(), strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString(pass))
		resp, err := h.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if kind = resp.Header.Get(protocol.HeaderKind); kind != protocol.NotFound.String() {
			return kind
		}
	}
	return kind
}

func randomText(seed uint64, size int) string {
	b := make([]byte, size)
	r := rand.NewChaCha8([32]byte{byte(seed)})
	_, _ = r.Read(b)
	return string(b)
}

// TestPasses: a client reads the blocks of the objects that its key may read, and no others, although it
// knows their hashes.
func TestPasses(t *testing.T) {
	a := trusttest.New(t)
	c := startProtected(t, a)
	all := openTLS(t, c, a.Issue(trust.Client))
	put := func(cl *client.Client, name, text string) protocol.Hash {
		t.Helper()
		if _, err := cl.Put(t.Context(), "docs", name, strings.NewReader(text)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return protocol.HashOf([]byte(text))
	}
	private, public := put(all, "private", randomText(1, 100_000)), put(all, "public/a", randomText(2, 100_000))

	operator := openTLS(t, c, a.Issue(trust.Admin))
	made, err := admin.New(operator).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{
		{Verbs: uint32(access.Read), Bucket: "docs", Prefix: "public/"}, {Verbs: uint32(access.Write | access.Read), Bucket: "docs", Prefix: "mine/"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	certificate := a.Issue(trust.Client)
	limited, err := openWithKey(t, c, certificate, parseKey(t, made.GetKey().GetId(), made.GetSecret()))
	if err != nil {
		t.Fatal(err)
	}
	var found pb.LookupAnswer
	if err := limited.Ask(t.Context(), protocol.PathLookup, &pb.LookupRequest{Bucket: "docs", Name: "public/a"}, &found); err != nil || len(found.GetPasses()) != 1 {
		t.Fatalf("%d passes, %v", len(found.GetPasses()), err)
	}
	var own, every pb.Layout
	if err := limited.Ask(t.Context(), protocol.PathLayout, &pb.LayoutRequest{}, &own); err != nil {
		t.Fatal(err)
	}
	if err := all.Ask(t.Context(), protocol.PathLayout, &pb.LayoutRequest{}, &every); err != nil {
		t.Fatal(err)
	}
	asClient, asAdmin := showing(t, certificate), showing(t, a.Issue(trust.Admin))
	one, refused := found.GetPasses()[0], protocol.Unauthorized.String()
	for _, r := range []struct {
		what   string
		http   *http.Client
		method string
		block  protocol.Hash
		pass   []byte
		kind   string
	}{
		{"its pass", asClient, http.MethodGet, public, one, ""},
		{"no pass", asClient, http.MethodGet, public, nil, refused},
		{"a pass for another block", asClient, http.MethodGet, private, one, refused},
		{"a pass for another block", asClient, http.MethodHead, private, one, refused},
		{"a pass to read", asClient, http.MethodPut, public, one, refused},
		{"a pass to write", asClient, http.MethodGet, private, own.GetPass(), refused},
		{"a pass for all blocks", asClient, http.MethodGet, private, every.GetPass(), ""},
		{"an operator", asAdmin, http.MethodGet, private, nil, ""},
	} {
		if kind := askNode(t, c, r.http, r.method, r.block, r.pass, ""); kind != r.kind {
			t.Errorf("%s, %s: answered %q, want %q", r.what, r.method, kind, r.kind)
		}
	}

	// Objects of one block and of several, new ones and some that others have stored.
	for name, text := range inorder.Of(map[string]string{"mine/a": randomText(3, 100_000), "mine/b": randomText(4, 5<<20), "mine/private": randomText(1, 100_000)}) {
		put(limited, name, text)
		r, err := limited.Get(t.Context(), "docs", name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != text {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
		_ = r.Close()
	}

	// Copies show the passes of their source, also if they have many blocks.
	if _, err := all.Put(t.Context(), "docs", "public/long", strings.NewReader(randomText(6, 300<<10)), client.WithBlockSize(1<<10)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "long"} {
		if _, err := limited.Copy(t.Context(), client.Source{Bucket: "docs", Name: "public/" + name}, "docs", "mine/copy"); err != nil {
			t.Errorf("copy of %s: %v", name, err)
		}
	}

	// A long read ends with the content that it began with.
	long, err := limited.Get(t.Context(), "docs", "public/long")
	if err != nil {
		t.Fatal(err)
	}
	defer long.Close()
	put(all, "public/long", "replaced")
	if got, err := io.ReadAll(long); err != nil || string(got) != randomText(6, 300<<10) {
		t.Errorf("a read of an object that was replaced: %d bytes, %v", len(got), err)
	}

	steal := func(cl *client.Client, passes [][]byte) error {
		return cl.Ask(t.Context(), protocol.PathCommit, &pb.CommitRequest{
			Bucket: "docs", Name: "mine/stolen", Size: 100_000, Digest: private[:], Passes: passes,
			Blocks: &pb.Blocks{Hashes: private[:], PlainSizes: []uint32{100_000}, StoredSizes: []uint32{100_000}},
		}, &pb.CommitAnswer{})
	}
	for what, passes := range inorder.Of(map[string][][]byte{"nothing": nil, "a pass for another block": {one}, "a pass to write": {own.GetPass()}, "the pass of another client": {every.GetPass()}}) {
		if err := steal(limited, passes); protocol.KindOf(err) != protocol.ClaimsRefused || !strings.Contains(err.Error(), "proved possession") {
			t.Errorf("it commits a hash with %s: %v", what, err)
		}
		// Lookups through a hold would give passes to its blocks.
		if err := limited.Ask(t.Context(), protocol.PathHold, &pb.HoldRequest{
			Hold: private[:16], Bucket: "docs", Name: "public/a", Version: &pb.Version{Generation: 1, Counter: 1}, Passes: passes,
			Blocks: &pb.Blocks{Hashes: private[:], PlainSizes: []uint32{100_000}, StoredSizes: []uint32{100_000}},
		}, &pb.HoldAnswer{}); protocol.KindOf(err) != protocol.ClaimsRefused {
			t.Errorf("it holds a hash with %s: %v", what, err)
		}
	}
	if err := steal(all, nil); err != nil {
		t.Errorf("a client that may read everything commits a hash: %v", err)
	}
}

// TestInventedCopies: nobody can claim copies that no blockserver has.
func TestInventedCopies(t *testing.T) {
	tier.Need(t, tier.Full)
	a := trusttest.New(t)
	c := startProtected(t, a)
	cl := openTLS(t, c, a.Issue(trust.Client))
	if err := putText(t.Context(), cl, "docs", "a"); err != nil {
		t.Fatal(err)
	}
	never := protocol.HashOf([]byte("nobody has this"))
	blocks := &pb.Blocks{Hashes: never[:], PlainSizes: []uint32{15}, StoredSizes: []uint32{15}}
	seen := cl.Seen()
	for what, seal := range inorder.Of(map[string][]byte{"no seal": nil, "an invented seal": bytes.Repeat([]byte{1}, 20)}) {
		var claims []*pb.Claim
		for i := range c.BlockEndpoints() {
			claims = append(claims, &pb.Claim{Node: uint32(c.NodeOf(i)), Incarnation: 1, Ack: 1, Generation: seen.Generation, Counter: seen.Counter, Seal: seal})
		}
		q := &pb.CommitRequest{Bucket: "docs", Name: "lost", Size: 15, Digest: never[:], Blocks: blocks, Claims: claims}
		if err := cl.Ask(t.Context(), protocol.PathCommit, q, &pb.CommitAnswer{}); protocol.KindOf(err) != protocol.ClaimsRefused {
			t.Errorf("with %s: %v", what, err)
		}
	}
}

// TestPassAfterRestart: a client continues while all servers are restarted one by one.
func TestPassAfterRestart(t *testing.T) {
	tier.Need(t, tier.CI)
	a := trusttest.New(t)
	c := startProtected(t, a)
	cl := openTLS(t, c, a.Issue(trust.Client))
	text := randomText(5, 100_000)
	check := func(when string) {
		t.Helper()
		begun := time.Now()
		if _, err := cl.Put(t.Context(), "docs", when, strings.NewReader(text+when)); err != nil {
			t.Fatalf("%s, after %s: %v", when, time.Since(begun), err)
		}
		r, err := cl.Get(t.Context(), "docs", when)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != text+when {
			t.Errorf("%s: %d bytes, %v", when, len(got), err)
		}
		_ = r.Close()
	}
	for i := range c.BlockEndpoints() {
		if err := c.KillBlockserver(i); err != nil {
			t.Fatal(err)
		}
		if err := c.RestartBlockserver(t.Context(), i); err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprintf("block-%d", i))
	}
	for i := range c.Endpoints() {
		if err := c.KillMetaserver(i); err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprintf("without-meta-%d", i))
		if err := c.RestartMetaserver(t.Context(), i); err != nil {
			t.Fatal(err)
		}
	}
}

// TestTenantsStreamOutlastsRestarts: the restarts void the acknowledgements of blocks that cannot be read again. So the
// client must show its passes to get new ones.
func TestTenantsStreamOutlastsRestarts(t *testing.T) {
	tier.Need(t, tier.CI)
	a := trusttest.New(t)
	c := startProtected(t, a)
	made, err := admin.New(openTLS(t, c, a.Issue(trust.Admin))).CreateKey(t.Context(), &pb.KeyCreateRequest{
		Grants: []*pb.Grant{{Verbs: uint32(access.Write), Bucket: "docs"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	limited, err := openWithKey(t, c, a.Issue(trust.Client), parseKey(t, made.GetKey().GetId(), made.GetSecret()))
	if err != nil {
		t.Fatal(err)
	}
	const blockSize = 64 << 10
	var stored atomic.Int64
	stream, feed := io.Pipe()
	go func() {
		_, err := io.WriteString(feed, randomText(7, 8*blockSize))
		if !wait.For(func() bool { return stored.Load() >= 4*blockSize }) {
			err = errors.New("the first blocks are not stored")
		}
		for i := range c.BlockEndpoints() {
			err = errors.Join(err, c.KillBlockserver(i))
			err = errors.Join(err, c.RestartBlockserver(t.Context(), i))
		}
		feed.CloseWithError(err)
	}()
	if _, err := limited.Put(t.Context(), "docs", "stream", stream, client.WithBlockSize(blockSize), client.WithProgress(stored.Store)); err != nil {
		t.Fatal(err)
	}
}

// TestRevokedCertificate: all servers refuse a revoked certificate, also on connections that are open, and
// after a restart. Others continue.
func TestRevokedCertificate(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel() // it mostly waits for the nodes to ask again
	a := trusttest.New(t)
	c := startProtected(t, a)
	operator := openTLS(t, c, a.Issue(trust.Admin))
	stolen, kept := a.Issue(trust.Admin), a.Issue(trust.Admin)
	thief := openTLS(t, c, stolen)
	if err := errors.Join(putText(t.Context(), thief, "docs", "a"), thief.Delete(t.Context(), "docs", "a")); err != nil {
		t.Fatal(err)
	}
	var id protocol.ID
	for row, err := range operator.Audit(t.Context(), client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_DELETE}}) {
		_, shown, _ := strings.Cut(row.GetByCertificate(), " ")
		if id, err = protocol.ParseID(shown); err != nil {
			t.Fatalf("the audit names the certificate %q: %v", row.GetByCertificate(), err)
		}
	}
	for range 2 {
		if err := admin.New(operator).RevokeCertificate(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	ports := []string{"https://" + c.BlockEndpoints()[0] + protocol.PathStatus}
	for i := range c.Endpoints() {
		ports = append(ports, "https://"+c.AdminEndpoints()[i]+"/metrics")
	}
	refuses := func(url string, files trust.Files) bool {
		resp, err := showing(t, files).Get(url)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusUnauthorized
	}
	check := func(when string) {
		t.Helper()
		if !wait.For(func() bool { return errors.Is(putText(t.Context(), thief, "docs", "b"), client.ErrUnauthorized) }) {
			t.Errorf("%s, its open connections still write", when)
		}
		for _, url := range ports {
			if !wait.For(func() bool { return refuses(url, stolen) }) || refuses(url, kept) {
				t.Errorf("%s, %s: refuses the stolen certificate: %v, another one: %v", when, url, refuses(url, stolen), refuses(url, kept))
			}
		}
	}
	check("after it was revoked")
	if err := errors.Join(c.KillBlockserver(0), c.RestartBlockserver(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	check("after a restart")
}

// TestRevokedBlockserver: clients refuse blockservers whose certificate was revoked, although these still run.
func TestRevokedBlockserver(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel() // it mostly waits for a layout to get old
	a := trusttest.New(t)
	c := startProtected(t, a)
	early := openTLS(t, c, a.Issue(trust.Client))
	if _, err := early.Put(t.Context(), "docs", "a", strings.NewReader(randomText(8, 100_000))); err != nil {
		t.Fatal(err)
	}
	read := func(cl *client.Client) error {
		r, err := cl.Get(t.Context(), "docs", "a")
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, r)
		return errors.Join(err, r.Close())
	}
	if err := read(early); err != nil {
		t.Fatal(err)
	}
	stolen := trusttest.Open(t, c.cfg.BlockTLS).ID()
	operator := admin.New(openTLS(t, c, a.Issue(trust.Admin)))
	if err := operator.RevokeCertificate(t.Context(), stolen); err != nil {
		t.Fatal(err)
	}
	refuses := func(err error) bool {
		return err != nil && strings.Contains(err.Error(), stolen.String()+" was revoked")
	}
	if err := read(openTLS(t, c, a.Issue(trust.Client))); !refuses(err) {
		t.Errorf("a new client reads from a revoked blockserver: %v", err)
	}
	if !wait.For(func() bool { return refuses(read(early)) }) {
		t.Error("a client from before goes on to read from revoked blockservers")
	}
	explains := func() bool {
		found, err := operator.Findings(t.Context(), false)
		return err == nil && slices.ContainsFunc(found.GetFindings(), func(f *pb.Finding) bool {
			return f.GetCode() == "blockserver-silent" && strings.Contains(f.GetWhat(), stolen.String()+" was revoked") && strings.Contains(f.GetNext(), "a new --token")
		})
	}
	if !wait.For(explains) {
		t.Error("the leader does not say why the blockservers are silent")
	}
	status, err := early.Status(t.Context())
	namesCertificate := func(n *pb.BlockNode) bool {
		return strings.Contains(n.GetWhySilent(), stolen.String()) || strings.Contains(n.GetWhySilent(), "revoked")
	}
	if err != nil || slices.ContainsFunc(status.GetNodes(), namesCertificate) {
		t.Errorf("the reasons, which can name folders, are not only for operators: %v, %v", status.GetNodes(), err)
	}
}

// TestPutWhileNodesGetKeys: a client with a limited key finishes a put although the blockservers begin to ask
// for passes after they have stored its first blocks.
func TestPutWhileNodesGetKeys(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel() // it mostly waits for the nodes to ask again
	a := trusttest.New(t)
	c := startProtected(t, a)
	operator := admin.New(openTLS(t, c, a.Issue(trust.Admin)))
	made, err := operator.CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.Write | access.Read), Bucket: "docs", Prefix: "mine/"}}})
	if err != nil {
		t.Fatal(err)
	}
	restart := func(i int, from, to string) {
		t.Helper()
		secrets := filepath.Join(c.MetaDir(i), "ashlar-secrets.key")
		if err := errors.Join(os.Rename(secrets+from, secrets+to), c.KillMetaserver(i), c.RestartMetaserver(t.Context(), i)); err != nil {
			t.Fatal(err)
		}
	}
	waitForSeals := func(seals bool) {
		t.Helper()
		for i, s := range c.blockservers() {
			if !wait.For(func() bool { return s.Status().GetSealsClaims() == seals }) {
				t.Fatalf("blockserver %d does not hear that the metaservers have keys: %v", i, seals)
			}
		}
	}
	for i := range c.Endpoints() {
		restart(i, "", ".away")
	}
	limited := openTLS(t, c, a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + made.GetKey().GetId()}))
	// The leader finds out later that the nodes prove their claims now. This commit stores nothing.
	never := protocol.HashOf([]byte("nobody has this"))
	commit := func() error {
		q := &pb.CommitRequest{
			Bucket: "docs", Name: "mine/none", Size: 15, Digest: never[:], Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: &pb.Version{Generation: 1, Counter: 1}},
			Blocks: &pb.Blocks{Hashes: never[:], PlainSizes: []uint32{15}, StoredSizes: []uint32{15}},
		}
		for i := range c.BlockEndpoints() {
			q.Claims = append(q.Claims, &pb.Claim{Node: uint32(c.NodeOf(i)), Incarnation: 1, Ack: 1, Generation: 1, Counter: 1})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return limited.Ask(ctx, protocol.PathCommit, q, &pb.CommitAnswer{})
	}
	if !wait.For(func() bool { return strings.Contains(fmt.Sprint(commit()), "ashlar-secrets.key") }) {
		t.Errorf("a leader without the secret believes claims, although the blockservers ask for passes: %v", commit())
	}
	// Only blockservers that start while no metaserver has the secret do without passes. Then all but one follower get it.
	for i := range c.BlockEndpoints() {
		if err := errors.Join(c.KillBlockserver(i), c.RestartBlockserver(t.Context(), i)); err != nil {
			t.Fatal(err)
		}
	}
	waitForSeals(false)
	const lacking = 0
	for i := lacking + 1; i < len(c.Endpoints()); i++ {
		restart(i, ".away", "")
	}
	for waitForLeader(t, c) == lacking {
		restart(lacking, ".away", ".away")
	}
	r := &callingReader{Reader: strings.NewReader(randomText(7, 3<<20)), at: 2 << 20, call: func() {
		restart(lacking, ".away", "")
		waitForSeals(true)
		if !wait.For(func() bool { return protocol.KindOf(commit()) == protocol.ClaimsRefused }) {
			t.Error("the leader still believes claims without a proof")
		}
	}}
	if _, err := limited.Put(t.Context(), "docs", "mine/a", r); err != nil {
		t.Fatal(err)
	}
}

// callingReader calls a function once at bytes were read.
type callingReader struct {
	*strings.Reader
	at   int64
	call func()
}

func (r *callingReader) Read(p []byte) (int, error) {
	if r.call != nil && r.Size()-int64(r.Len()) >= r.at {
		r.call()
		r.call = nil
	}
	return r.Reader.Read(p)
}
