package blockserver

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// saveCertificate writes a certificate as a node keeps it, with one metaserver beside it.
func saveCertificate(t *testing.T, path string, a *trusttest.Authority, metaserver string) {
	t.Helper()
	if err := join.WriteSecret(path, trusttest.Join(t, a.Issue(trust.Block))); err != nil {
		t.Fatal(err)
	}
	if err := join.SetServers(path, join.Servers{Client: []string{metaserver}}); err != nil {
		t.Fatal(err)
	}
}

func formatDisks(t *testing.T, cfg Config) {
	t.Helper()
	disks, err := store.Open(store.Config{Dirs: cfg.Data, Marks: store.DefaultMarks})
	mustDo(t, err)
	mustDo(t, disks.Close())
}

// TestJoinedNode: a node with a certificate from its cluster ignores an old token that was left in a
// script. It learns which metaservers there are, and finds them again after a restart.
func TestJoinedNode(t *testing.T) {
	a := trusttest.New(t)
	source := trusttest.Open(t, a.Issue(trust.Meta))
	first, second := newTLSRegistrar(t, source), newTLSRegistrar(t, source)
	first.leadWith(&pb.ClusterStatus{Members: []*pb.MetaMember{
		{ClientAddress: first.addr, AdminAddress: "127.0.0.1:1"}, {ClientAddress: second.addr, AdminAddress: "127.0.0.1:2"}, {Id: "not announced yet"},
	}})
	cfg := configFor(t)
	cfg.Join, cfg.Token = []string{first.addr}, join.NewToken(trust.Pin{1}).String()
	if _, err := Start(t.Context(), cfg); protocol.KindOf(err) != protocol.WrongCluster {
		t.Fatalf("without a certificate, and with the token of another cluster: %v", err)
	}
	if left, _ := os.ReadDir(cfg.Data[0].Path); len(left) > 0 {
		t.Fatalf("the refused start has left %v", left)
	}

	formatDisks(t, cfg)
	path := filepath.Join(cfg.Data[0].Path, join.FileName)
	saveCertificate(t, path, a, first.addr)
	n := startNode(t, cfg)
	n.waitReady()
	want := []string{first.addr, second.addr}
	if !wait.For(func() bool {
		saved, err := join.Load(path)
		return err == nil && slices.Equal(saved.Servers.Client, want) && len(saved.Servers.Admin) == 2
	}) {
		t.Fatalf("the node knows %v, not %v", n.metaservers(), want)
	}
	n.stop()
	cfg.Token = ""
	if n = startNode(t, cfg); !slices.Equal(n.metaservers(), want) {
		t.Errorf("after a restart, the node knows %v, not %v", n.metaservers(), want)
	}
	n.waitReady()
}

// TestCertificateAndJoin: a node with a certificate of its user gets no addresses from the cluster, so
// --join does not replace --metaservers.
func TestCertificateAndJoin(t *testing.T) {
	cfg := configFor(t)
	cfg.TLS, cfg.Join = trusttest.New(t).Issue(trust.Block), []string{"127.0.0.1:1"}
	s, err := Start(t.Context(), cfg)
	if err == nil {
		_ = s.Close(t.Context())
	}
	if protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("without addresses of metaservers: %v", err)
	}
}

// TestRefusedDuringAnOutage: one metaserver refuses the certificate of the node, and the next one does not respond. The
// node has to hear of the refusal, because it then gets another certificate.
func TestRefusedDuringAnOutage(t *testing.T) {
	a := trusttest.New(t)
	source := trusttest.Open(t, a.Issue(trust.Meta))
	meta := newTLSRegistrar(t, source)
	cfg := configFor(t, meta.addr)
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	n.waitReady()
	silent := listen(t)
	if err := silent.Close(); err != nil {
		t.Fatal(err)
	}
	n.known.Store(&join.Servers{Client: []string{meta.addr, silent.Addr().String()}})
	source.Revoke([]protocol.ID{n.cfg.trust.ID()})
	client := n.newMetaClient(nil)
	defer client.Close()
	if err := n.learnKeys(t.Context(), client, n.member.Load()); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a request for keys: %v", err)
	}
	if _, err := n.registerAtAny(t.Context(), client, n.newRegisterRequest()); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("a registration: %v", err)
	}
}
