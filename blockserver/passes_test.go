package blockserver

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestAsksForPassesWhenAllHaveKeys: while the metaservers get their secret one by one, clients get no passes from some.
// So a running blockserver asks for passes only after that. From then on, a metaserver without the secret changes nothing.
func TestAsksForPassesWhenAllHaveKeys(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	a := trusttest.New(t)
	open := func(role trust.Roles) *trust.Source { return trusttest.Open(t, a.Issue(role)) }
	sent := access.BlockSecret{1}.Keys(protocol.ID{1, 2, 3}, 5).For(7)
	keys := &pb.NodeKeysAnswer{First: sent.First, Present: sent.Present, PassKeys: sent.Pass, ClaimKeys: sent.Claim}
	first, second := newTLSRegistrar(t, open(trust.Meta)), newTLSRegistrar(t, open(trust.Meta))
	cfg := configFor(t, first.addr, second.addr)
	cfg.keysEvery = 10 * time.Millisecond
	cfg.TLS, cfg.PassNotice = a.Issue(trust.Block), time.Nanosecond
	n := startNode(t, cfg)
	n.waitReady()
	c := rpc.NewClient(rpc.ClientConfig{Trust: open(trust.Client), Servers: trust.Block})
	defer c.Close()
	touch := func() error {
		return c.Call(t.Context(), n.Addr(), protocol.PathTouch, &pb.TouchRequest{}, &pb.TouchAnswer{})
	}
	// The node sends a metaserver's mark back in its next request, when it has acted on the response.
	var mark uint64
	give := func(r *registrar, keys *pb.NodeKeysAnswer) {
		t.Helper()
		mark++
		keys = proto.CloneOf(keys)
		keys.RevokedMark = mark
		r.giveKeys(keys)
		wait.Until(t, "the node has the response", func() bool { return r.lastMark.Load() == mark })
	}
	none := &pb.NodeKeysAnswer{}
	give(first, none)
	give(first, keys)
	if err := touch(); err != nil || n.Status().GetSealsClaims() {
		t.Errorf("while one metaserver has no keys: seals %v, %v", n.Status().GetSealsClaims(), err)
	}
	expectRefusal := func(when string) {
		t.Helper()
		if err := touch(); protocol.KindOf(err) != protocol.Unauthorized || !strings.Contains(err.Error(), "needs a pass") || !n.Status().GetSealsClaims() {
			t.Errorf("without a pass, %s: %v", when, err)
		}
	}
	give(second, keys)
	expectRefusal("when all metaservers have keys")
	give(second, none)
	expectRefusal("when one has lost them")
	give(first, none)
	expectRefusal("when all have lost them")

	give(first, keys)
	cfg = configFor(t, first.addr, second.addr)
	cfg.TLS = a.Issue(trust.Block)
	n = startNode(t, cfg)
	n.waitReady()
	wait.Until(t, "the new node has asked for keys", func() bool { return n.keys.Load() != nil })
	expectRefusal("at a node that starts while one has none")
}

// TestPassNotice: when the metaservers begin to give passes, clients can use a running node without one for a
// while, and it seals claims only for those that have one.
func TestPassNotice(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	open := func(role trust.Roles) *trust.Source { return trusttest.Open(t, a.Issue(role)) }
	meta := newTLSRegistrar(t, open(trust.Meta))
	cfg := configFor(t, meta.addr)
	cfg.keysEvery = 10 * time.Millisecond
	cfg.TLS, cfg.PassNotice = a.Issue(trust.Block), time.Hour
	n := startNode(t, cfg)
	n.waitReady()
	secret := access.BlockSecret{1}.Keys(meta.cluster, 5)
	sent := secret.For(7)
	meta.giveKeys(&pb.NodeKeysAnswer{First: sent.First, Present: sent.Present, PassKeys: sent.Pass, ClaimKeys: sent.Claim})
	if !wait.For(func() bool { return n.keys.Load().node != nil }) {
		t.Fatal("the node does not find out that the metaserver has keys")
	}
	c := rpc.NewClient(rpc.ClientConfig{Trust: open(trust.Client), Servers: trust.Block})
	defer c.Close()
	pass := secret.Give(access.Pass{Verbs: access.Write, Holder: "ASHKAEBAGBAFAYDQQCIK", Until: time.Now().Add(time.Hour)})
	for _, shown := range []string{"", "an invented pass", pass} {
		var q fasthttp.Request
		var resp fasthttp.Response
		q.Header.SetMethod(fasthttp.MethodPut)
		q.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
		q.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString([]byte(shown)))
		q.SetBodyString("a block")
		var ack pb.Ack
		err := c.Do(t.Context(), n.Addr(), pathOf([]byte("a block")), &q, &resp)
		if err = errors.Join(err, ack.UnmarshalVT(resp.Body())); err != nil {
			t.Fatalf("with the pass %q: %v", shown, err)
		}
		if sealed := len(ack.GetSeal()) > 0 && len(ack.GetPass()) > 0; sealed != (shown == pass) {
			t.Errorf("with the pass %q: sealed %v", shown, sealed)
		}
		var touched pb.TouchAnswer
		h := protocol.HashOf([]byte("a block"))
		if err := c.Call(t.Context(), n.Addr(), protocol.PathTouch, &pb.TouchRequest{Hashes: h[:], Pass: []byte(shown)}, &touched); err != nil {
			t.Fatal(err)
		}
		if sealed := len(touched.GetAcks()[0].GetSeal()) > 0; sealed != (shown == pass) {
			t.Errorf("touched with the pass %q: sealed %v", shown, sealed)
		}
	}
	if n.Status().GetSealsClaims() {
		t.Error("the metaservers would refuse the claims without a seal")
	}
}

// TestClientsWaitForMetaservers: a node that has not reached the metaservers knows neither the keys nor the
// revoked certificates, so it serves no clients yet.
func TestClientsWaitForMetaservers(t *testing.T) {
	a := trusttest.New(t)
	cfg := configFor(t, "127.0.0.1:1")
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	if !n.Status().GetSealsClaims() {
		t.Error("the metaservers would believe every claim without a seal for this node")
	}
	for role, want := range map[trust.Roles]protocol.Kind{trust.Client: protocol.NotRegistered, trust.Admin: protocol.NotFound} {
		source := trusttest.Open(t, a.Issue(role))
		c := rpc.NewClient(rpc.ClientConfig{Trust: source, Servers: trust.Block})
		var q fasthttp.Request
		if err := c.Do(t.Context(), n.Addr(), pathOf([]byte("a block")), &q, &fasthttp.Response{}); protocol.KindOf(err) != want {
			t.Errorf("%s: %v", role, err)
		}
		c.Close()
	}
}

func TestOnlyAMetaserverHasAPeerProbed(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	meta := newTLSRegistrar(t, trusttest.Open(t, a.Issue(trust.Meta)))
	cfg := configFor(t, meta.addr)
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	n.waitReady()
	probeAs := func(role trust.Roles) error {
		c := rpc.NewClient(rpc.ClientConfig{Trust: trusttest.Open(t, a.Issue(role)), Servers: trust.Block})
		defer c.Close()
		return c.Do(t.Context(), n.Addr(), protocol.PathStatus+"?peer="+n.Addr(), &fasthttp.Request{}, &fasthttp.Response{})
	}
	if err := probeAs(trust.Meta); err != nil {
		t.Errorf("a metaserver: %v", err)
	}
	if err := probeAs(trust.Admin); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("an operator: %v", err)
	}
}

// TestKeepsRevoked: a node refuses every certificate that a metaserver has revoked, also if another one lags
// behind, or the metadata was restored from a backup that does not have it.
func TestKeepsRevoked(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	source := trusttest.Open(t, a.Issue(trust.Meta))
	var clients []*rpc.Client
	var ids []byte
	for range 3 {
		files := a.Issue(trust.Client)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		shown := trusttest.Open(t, files)
		c := rpc.NewClient(rpc.ClientConfig{Trust: shown, Servers: trust.Block})
		defer c.Close()
		id := trust.IDOf(pair.Leaf)
		clients, ids = append(clients, c), append(ids, id[:]...)
	}
	first, lagging := newTLSRegistrar(t, source), newTLSRegistrar(t, source)
	const size = len(protocol.ID{})
	first.giveKeys(&pb.NodeKeysAnswer{Revoked: ids[:2*size]})
	lagging.giveKeys(&pb.NodeKeysAnswer{Revoked: ids[:size]})
	cfg := configFor(t, first.addr, lagging.addr)
	cfg.keysEvery = 10 * time.Millisecond
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	n.waitReady()
	refuses := func(c *rpc.Client) bool {
		err := c.Call(t.Context(), n.Addr(), protocol.PathTouch, &pb.TouchRequest{}, &pb.TouchAnswer{})
		return protocol.KindOf(err) == protocol.Unauthorized
	}
	if !refuses(clients[0]) || !refuses(clients[1]) || refuses(clients[2]) {
		t.Error("the node does not refuse exactly the certificates that one metaserver has revoked")
	}
	first.giveKeys(&pb.NodeKeysAnswer{Revoked: ids[2*size:], RevokedMark: 9})
	if !wait.For(func() bool { return refuses(clients[2]) }) || !refuses(clients[1]) {
		t.Error("after a restore, the node does not refuse the old and the new certificate")
	}
	if !wait.For(func() bool { return first.lastMark.Load() == 9 }) || lagging.lastMark.Load() != 0 {
		t.Error("the node does not tell each metaserver which list it has from there")
	}
}

func (r *registrar) giveKeys(keys *pb.NodeKeysAnswer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = keys
}
