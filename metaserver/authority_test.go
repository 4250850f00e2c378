package metaserver_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

const authorityFile = "ashlar-authority.pem"

// startOwnGroup starts a metaserver with an authority of its own on loopback, and returns the settings
// of a second one that has a token.
func startOwnGroup(t *testing.T, changes ...func(*metaserver.Config)) (g *group, second metaserver.Config, kept []byte) {
	t.Helper()
	g, invitation := startInviting(t, false, changes...)
	kept, err := os.ReadFile(filepath.Join(g.configs[0].Dir, authorityFile))
	if err != nil {
		t.Fatal(err)
	}
	second = g.configs[0]
	second.Dir, second.Invite = filepath.Join(g.dir, "second"), nil
	host := ownHost()
	second.ClientListen, second.RaftListen, second.AdminListen = host+":0", host+":0", host+":0"
	second.Join, second.Token = []string{invitation.Admin}, invitation.Meta
	return g, second, kept
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestKeptAuthority: an operator puts the authority of a lost cluster into an empty folder. The new
// cluster uses it, also on loopback. Another metaserver gets it with a token, and needs the token only
// once.
func TestKeptAuthority(t *testing.T) {
	t.Parallel()
	g, second, kept := startOwnGroup(t)
	g.configs = append(g.configs, second)
	g.start(1)
	g.waitReady()
	if got, err := os.ReadFile(filepath.Join(second.Dir, authorityFile)); err != nil || !bytes.Equal(got, kept) {
		t.Errorf("the second metaserver has another CA: %v", err)
	}
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	if _, err := c.Hello(t.Context(), g.servers[1].AdminAddr()); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("without a certificate: %v", err)
	}
	g.stop(1)
	g.configs[1].Token = ""
	g.start(1)
	g.waitReady()
}

// TestCutJoin: a metaserver that was cut off between its identity and its authority joins at the next
// start. If it belongs to another cluster, it does not take the authority.
func TestCutJoin(t *testing.T) {
	t.Parallel()
	g, second, _ := startOwnGroup(t)
	begun := func(cluster protocol.ID) []byte {
		return fmt.Appendf(nil, `{"format":1,"cluster":"%s","server":"%s","bootstrap":false,"join":["%s"],"formed":false}`, cluster, protocol.ID{7}, second.Join[0])
	}
	identity := filepath.Join(second.Dir, "ashlar-meta.json")
	write(t, identity, begun(protocol.ID{1}))
	if _, err := metaserver.Start(t.Context(), second); protocol.KindOf(err) != protocol.WrongCluster {
		t.Errorf("in the folder of another cluster: %v", err)
	}
	if _, err := os.Stat(filepath.Join(second.Dir, authorityFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the folder of another cluster has the CA: %v", err)
	}
	write(t, identity, begun(g.servers[0].Cluster()))
	g.configs = append(g.configs, second)
	g.start(1)
	g.waitReady()
}

// TestMakeAuthority: only a metaserver that will go on to accept others without TLS makes an authority.
func TestMakeAuthority(t *testing.T) {
	t.Parallel()
	for _, insecure := range []bool{false, true} {
		g := startGroup(t, 1, func(c *metaserver.Config) { c.Insecure = insecure })
		g.waitReady()
		c := admin.NewClient(protocol.ID{})
		defer c.Close()
		err := c.MakeAuthority(t.Context(), g.leader().AdminAddr())
		_, missing := os.Stat(filepath.Join(g.configs[0].Dir, authorityFile))
		if insecure != (err == nil) || insecure != (missing == nil) || err != nil && protocol.KindOf(err) != protocol.PreconditionFailed {
			t.Errorf("insecure %v: %v, %v", insecure, err, missing)
		}
	}
}

// TestWantsAuthority: only new clusters make an authority, also if their first start was cut off. Old
// and open clusters stay as they are.
func TestWantsAuthority(t *testing.T) {
	const known = `"cluster":"01000000000000000000000000000000","server":"02000000000000000000000000000000"`
	for name, c := range map[string]struct {
		identity string
		cfg      metaserver.Config
		want     bool
	}{
		"a new cluster":                {"", metaserver.Config{Bootstrap: true}, true},
		"a new cluster in the clear":   {"", metaserver.Config{Bootstrap: true, Insecure: true}, false},
		"a restored cluster":           {"", metaserver.Config{RestoreFrom: "backup"}, true},
		"a new server without a token": {"", metaserver.Config{Join: []string{"a:1"}}, false},
		"a bootstrap that was cut off": {`{"format":1,` + known + `,"bootstrap":true,"formed":false}`, metaserver.Config{}, true},
		"a restore that was cut off":   {`{"format":1,` + known + `,"bootstrap":false,"restored":true,"formed":false}`, metaserver.Config{}, true},
		"a recovery that was cut off":  {`{"format":1,` + known + `,"bootstrap":true,"restored":true,"generation":2,"formed":false}`, metaserver.Config{}, false},
		"an old cluster with a token":  {`{"format":1,` + known + `,"bootstrap":true,"formed":true}`, metaserver.Config{Insecure: true, Token: "a"}, true},
		"an old cluster":               {`{"format":1,` + known + `,"bootstrap":true,"formed":true}`, metaserver.Config{Bootstrap: true}, false},
		"a damaged folder":             {`{`, metaserver.Config{Bootstrap: true}, true},
	} {
		c.cfg.Dir = t.TempDir()
		if c.identity != "" {
			write(t, filepath.Join(c.cfg.Dir, "ashlar-meta.json"), []byte(c.identity))
		}
		if got := c.cfg.WantsAuthority(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
		write(t, filepath.Join(c.cfg.Dir, authorityFile), nil)
		if !c.cfg.WantsAuthority() {
			t.Errorf("%s: a CA in the folder is ignored", name)
		}
	}
}

// TestLostSuccessor: the key of the new authority is lost with the metaserver that made it. The leader makes
// another one, and all metaservers get it.
func TestLostSuccessor(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g, second, kept := startOwnGroup(t)
	g.configs = append(g.configs, second)
	g.start(1)
	g.waitReady()
	if err := g.leader().LoseSuccessor(t.Context()); err != nil {
		t.Fatal(err)
	}
	old, err := authority.Parse(kept)
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(g.t, "both metaservers to have only a new CA", func() bool {
		first, second := readAuthority(t, g.configs[0].Dir), readAuthority(t, second.Dir)
		return first.Pin() != old.Pin() && first.Pin() == second.Pin() && len(first.Certificates()) == 1 && len(second.Certificates()) == 1
	})
}

// TestLeaderWithoutNewCertificate: the old authority stays as long as the leader itself cannot save a certificate from
// the new one. Otherwise all others would refuse the leader.
func TestLeaderWithoutNewCertificate(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, _, _ := startOwnGroup(t)
	g.waitReady()
	certificate := filepath.Join(g.configs[0].Dir, join.FileName)
	if err := os.Remove(certificate); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(certificate, "file"), nil) // nothing can replace a folder that is not empty
	leader := g.leader()
	if err := leader.LoseSuccessor(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Until(g.t, "the leader to wait for itself", func() bool {
		waits := leader.AuthorityWaitsFor()
		return len(waits) == 1 && strings.Contains(waits[0], leader.ID()[:12])
	})
}

// TestRevokedBlockserver: a renewed certificate has the key of the old one, whatever the request asks for. So to revoke
// one of them ends both. A join token does not bring this key back.
func TestRevokedBlockserver(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	operator := issueAs(t, kept, trust.Admin)
	at := []string{g.servers[0].AdminAddr()}
	old := issueAs(t, kept, trust.Block, "127.0.0.1")
	if _, err := join.Renew(t.Context(), at, old); protocol.KindOf(err) != protocol.NotRegistered {
		t.Errorf("a blockserver that is not in the cluster: %v", err)
	}
	g.registerAs(old)
	f, err := join.Renew(t.Context(), at, old)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), join.FileName)
	if err := f.Save(path); err != nil {
		t.Fatal(err)
	}
	renewed := trusttest.Open(t, join.Names(path))
	id := old.ID()
	if renewed.ID() != id {
		t.Errorf("the certificate %s became %s", id, renewed.ID())
	}

	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: operator, Servers: trust.Meta})
	g.mustCall(protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: id[:]}, &pb.CertificateRevokeAnswer{})
	wait.Until(g.t, "the renewed certificate is refused", func() bool {
		_, err := join.Renew(t.Context(), at, renewed)
		return protocol.KindOf(err) == protocol.Unauthorized
	})
	c := admin.NewTLSClient(protocol.ID{}, operator)
	defer c.Close()
	text, err := c.CreateToken(t.Context(), at[0], admin.NewToken{Role: trust.Block.String(), Uses: 9, KeepMs: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	token, err := join.ParseToken(text.Token)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[*ecdsa.PrivateKey]protocol.Kind{old.Key().(*ecdsa.PrivateKey): protocol.Unauthorized, newKey(t): 0} {
		q := join.Request{Role: trust.Block.String(), ID: blockID, Hosts: []string{"127.0.0.1"}}
		if _, err := join.Enroll(t.Context(), at, token, key, q); protocol.KindOf(err) != want {
			t.Errorf("with a token: %v, want %v", err, want)
		}
	}
	g.stop(0)
	g.start(0)
	if !g.servers[0].Refuses(id) {
		t.Error("after a start, the metaserver accepts connections before it knows what is revoked")
	}
}

// TestLogInAgain: with this option, a new authority renews the certificates of servers only, also if the command is
// run again without it. Who has logged in since gets a new certificate as ever. The others are refused after the last step,
// also on connections that are open.
func TestLogInAgain(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	before := g.client
	defer before.Close()
	early := admin.NewTLSClient(protocol.ID{}, issueAs(t, kept, trust.Admin))
	defer early.Close()
	text, err := early.CreateToken(t.Context(), g.servers[0].AdminAddr(), admin.NewToken{Role: trust.Admin.String(), Uses: 1, KeepMs: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	invited, err := join.ParseToken(text.Token)
	if err != nil {
		t.Fatal(err)
	}
	// The old authority is kept, so that it is not what refuses them.
	g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{KeepOld: true, LogInAgain: true}, &pb.AuthorityReplaceAnswer{})
	wait.Until(g.t, "the successor is in use", func() bool { return len(readAuthority(t, g.configs[0].Dir).Certificates()) > 1 })
	present, err := readAuthority(t, g.configs[0].Dir).PEM()
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		g.wantError(protocol.Unauthorized, protocol.PathCertificateUpdate, &pb.CertificateUpdateRequest{}, &pb.CertificateUpdateAnswer{})
		g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{KeepOld: true}, &pb.AuthorityReplaceAnswer{})
	}
	at := g.servers[0].AdminAddr()
	block := issueAs(t, kept, trust.Block, "127.0.0.1")
	node := g.registerAs(block)
	if _, err := join.Renew(t.Context(), []string{at}, block); err != nil {
		t.Errorf("a blockserver: %v", err)
	}
	if _, err := join.Revive(t.Context(), []string{at}, issueWithID(t, kept, trust.Admin, blockID)); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("the old login of its machine: %v", err)
	}
	if _, err := join.Revive(t.Context(), []string{at}, issueWithID(t, present, trust.Admin, blockID)); err != nil {
		t.Errorf("a new login of its machine: %v", err)
	}
	g.mustCall(protocol.PathNodeRemove, &pb.NodeRemoveRequest{Node: node, AcceptLoss: true}, &pb.NodeRemoveAnswer{}) // it never uses the new authority

	// A login from before gives no access that outlasts it, but a new one does.
	token := admin.NewToken{Role: trust.Admin.String(), Uses: 1, KeepMs: 1 << 30}
	if _, err := early.CreateToken(t.Context(), at, token); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("it makes a join token: %v", err)
	}
	if _, err := join.Enroll(t.Context(), []string{at}, invited, newKey(t), join.Request{Role: trust.Admin.String()}); err == nil {
		t.Error("a join token from before gives a certificate")
	}
	late := admin.NewTLSClient(protocol.ID{}, issueAs(t, present, trust.Admin))
	defer late.Close()
	if _, err := late.CreateToken(t.Context(), at, token); err != nil {
		t.Errorf("with a new login: %v", err)
	}
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, present, trust.Admin), Servers: trust.Meta})
	g.mustCall(protocol.PathCertificateUpdate, &pb.CertificateUpdateRequest{}, &pb.CertificateUpdateAnswer{})
	g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{}, &pb.AuthorityReplaceAnswer{})
	wait.Until(g.t, "the connection from before is refused", func() bool {
		err := before.Call(g.context(), g.servers[0].ClientAddr(), protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &pb.ClusterStatus{})
		return protocol.KindOf(err) == protocol.Unauthorized
	})
	g.mustCall(protocol.PathCertificateUpdate, &pb.CertificateUpdateRequest{}, &pb.CertificateUpdateAnswer{})
}

// TestLogInAgainTooLate: a new authority that has renewed certificates already cannot end them, so the option needs
// another one.
func TestLogInAgainTooLate(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{KeepOld: true}, &pb.AuthorityReplaceAnswer{})
	g.wantError(protocol.PreconditionFailed, protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{LogInAgain: true}, &pb.AuthorityReplaceAnswer{})
}

// TestRevokedMetaserver: a metaserver whose certificate was revoked makes itself one with a new key, and works on.
func TestRevokedMetaserver(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, second, kept := startOwnGroup(t)
	g.configs = append(g.configs, second)
	g.start(1)
	g.waitReady()
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	for _, c := range g.configs {
		own := func() protocol.ID {
			saved, err := join.Load(filepath.Join(c.Dir, join.FileName))
			if err != nil {
				t.Fatal(err)
			}
			return saved.ID
		}
		old := own()
		g.mustCall(protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: old[:]}, &pb.CertificateRevokeAnswer{})
		wait.Until(g.t, "a certificate with a new key", func() bool { return own() != old })
	}
	// The log needs both of them.
	g.mustCall(protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: make([]byte, len(protocol.ID{}))}, &pb.CertificateRevokeAnswer{})
}

// TestCertificateWithoutALeader: a metaserver that knows no leader may have lost it because its certificate was revoked. So it
// makes itself another one, again and again, as each of them may be revoked too.
func TestCertificateWithoutALeader(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g, second, _ := startOwnGroup(t)
	g.configs = append(g.configs, second)
	g.start(1)
	g.waitReady()
	g.stop(1)
	seen := map[protocol.ID]bool{}
	wait.Until(t, "three certificates, one after the other", func() bool {
		saved, err := join.Load(filepath.Join(g.configs[0].Dir, join.FileName))
		if err != nil {
			t.Fatal(err)
		}
		seen[saved.ID] = true
		return len(seen) == 3
	})
}

// blockID is the id in certificates of blockservers.
var blockID = strings.Repeat("0a", 16)

// registerAs registers a blockserver with this certificate, which accepts connections and never answers.
func (g *group) registerAs(block *trust.Source) (node uint32) {
	g.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = ln.Close() })
	identity, err := protocol.ParseID(blockID)
	if err != nil {
		g.t.Fatal(err)
	}
	c := rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: block, Servers: trust.Meta})
	defer c.Close()
	var ans pb.RegisterAnswer
	if err := c.Call(g.context(), g.leader().ClientAddr(), protocol.PathNodeRegister, &pb.RegisterRequest{
		Identity: identity[:], Address: ln.Addr().String(), Start: randomBytes(16), Disks: []*pb.DiskInfo{{Disk: randomBytes(16), CapacityBytes: 1 << 30}},
	}, &ans); err != nil {
		g.t.Fatal(err)
	}
	return ans.GetNode()
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := join.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// issueAs returns a certificate from an authority for this machine.
func issueAs(t *testing.T, text []byte, role trust.Roles, hosts ...string) *trust.Source {
	t.Helper()
	id := ""
	if role == trust.Block {
		id = blockID
	}
	return issueWithID(t, text, role, id, hosts...)
}

func issueWithID(t *testing.T, text []byte, role trust.Roles, id string, hosts ...string) *trust.Source {
	t.Helper()
	a, err := authority.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	key, err := join.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.Issue(key.Public(), role, id, hosts, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), join.FileName)
	if err := join.NewFile(cert, key).Save(path); err != nil {
		t.Fatal(err)
	}
	source := trusttest.Open(t, join.Names(path))
	return source
}

// TestLateJoin: the old authority is not dropped while a metaserver joins that has only this one. After it was dropped,
// such a metaserver is refused, because nobody would trust it.
func TestLateJoin(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	leader := g.leader()
	old, err := authority.Parse(kept)
	if err != nil {
		t.Fatal(err)
	}
	shown := append(old.Certificates(), old.Certificates()...)
	joined, err := leader.BeginJoin(t.Context(), shown)
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.LoseSuccessor(t.Context()); err != nil {
		t.Fatal(err)
	}
	authorities := func() int { return len(readAuthority(t, g.configs[0].Dir).Certificates()) }
	wait.Until(g.t, "all servers to use the new CA", func() bool {
		waits := leader.AuthorityWaitsFor()
		return waits != nil && len(waits) == 0
	})
	if n := authorities(); n < 2 {
		t.Errorf("the old CA was dropped while a metaserver joined: %d are left", n)
	}
	joined()
	wait.Until(g.t, "only the new CA", func() bool { return authorities() == 1 })
	if _, err := leader.BeginJoin(t.Context(), shown); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a metaserver that has only the old CA: %v", err)
	}
}

// TestReplacementOutlivesGeneration: a new generation begins while the authority is being replaced. The replacement goes
// on with the same successor.
func TestReplacementOutlivesGeneration(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	operator := issueAs(t, kept, trust.Admin)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: operator, Servers: trust.Meta})
	replace := func(keepOld bool) {
		t.Helper()
		g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{KeepOld: keepOld}, &pb.AuthorityReplaceAnswer{})
	}
	replace(true)
	wait.Until(g.t, "the leader to use the successor", func() bool { return len(readAuthority(t, g.configs[0].Dir).Certificates()) > 1 })
	successor := readAuthority(t, g.configs[0].Dir).Pin()
	c := admin.NewTLSClient(protocol.ID{}, operator)
	defer c.Close()
	if _, err := c.StartGeneration(t.Context(), g.leader().AdminAddr(), admin.StartGeneration{}); err != nil {
		t.Fatal(err)
	}
	replace(false)
	wait.Until(g.t, "the end of the replacement", func() bool { return len(readAuthority(t, g.configs[0].Dir).Certificates()) == 1 })
	if readAuthority(t, g.configs[0].Dir).Pin() != successor {
		t.Error("the new generation has ended the replacement, and another one has begun")
	}
}

// TestRepeatedLoss: the key of the new authority is lost again and again. The list of authorities does not grow until
// the log refuses it.
func TestRepeatedLoss(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	g.mustCall(protocol.PathAuthorityReplace, &pb.AuthorityReplaceRequest{KeepOld: true}, &pb.AuthorityReplaceAnswer{})
	for range 10 {
		wait.Until(g.t, "a CA whose key is there", func() bool { return g.leader().UsesNamedAuthority(t.Context()) })
		if err := g.leader().LoseSuccessor(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(g.t, "a CA whose key is there", func() bool { return g.leader().UsesNamedAuthority(t.Context()) })
}

func readAuthority(t *testing.T, dir string) *authority.Authority {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, authorityFile))
	if err != nil {
		t.Fatal(err)
	}
	a, err := authority.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// TestIssueLikeRevoked: a renewal looks at the log itself. The list in memory is up to a second old, and a successor that
// renewed a revoked key in this time would bring it back when the log has forgotten it.
func TestIssueLikeRevoked(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	file := issueAs(t, kept, trust.Client).Files().Cert
	pair, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	if err := g.leader().IssueLike(g.context(), pair.Leaf); err != nil {
		t.Fatal(err)
	}
	id := trust.IDOf(pair.Leaf)
	g.mustCall(protocol.PathCertificateRevoke, &pb.CertificateRevokeRequest{Id: id[:]}, &pb.CertificateRevokeAnswer{})
	if err := g.leader().IssueLike(g.context(), pair.Leaf); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a revoked key: %v", err)
	}
}
