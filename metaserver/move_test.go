package metaserver_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// status returns the leader's status.
func (g *group) status() *pb.ClusterStatus {
	g.t.Helper()
	st := &pb.ClusterStatus{}
	g.mustCall(protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, st)
	return st
}

// All metaservers start again at new addresses. The others get the new address of the first
// one with Join; the first one gets none.
func TestAllMove(t *testing.T) {
	t.Parallel()
	if tier.Raced {
		t.Skip("hashicorp/raft itself races where a member's address changes")
	}
	g := startGroup(t, 3, nil)
	s := g.openSession()
	g.mustCall(protocol.PathCommit, s.inlineCommit("kept", []byte("kept")), &pb.CommitAnswer{})
	for i := range g.servers {
		g.stop(i)
	}
	for i := range g.configs {
		c := &g.configs[i]
		c.ClientListen, c.RaftListen, c.AdminListen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		if i > 0 {
			c.Join = []string{g.servers[0].AdminAddr()}
		}
		g.start(i)
	}
	g.waitReady()
	if got, err := g.lookupAtLeader("kept"); err != nil || string(got.GetInline()) != "kept" {
		t.Errorf("%v, %v", got, err)
	}
	for _, m := range g.status().GetMembers() {
		if !m.GetVoter() || !slices.ContainsFunc(g.servers, func(s *metaserver.Server) bool {
			return s.ID() == m.GetId() && s.RaftAddr() == m.GetRaftAddress() && s.AdminAddr() == m.GetAdminAddress()
		}) {
			t.Errorf("the log has %v", m)
		}
	}
}

// A metaserver that has lost its folder can start with the same command as always.
func TestALostFolder(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	gone := slices.Index(g.servers, g.followers()[0])
	id := g.servers[gone].ID()
	g.stop(gone)
	if err := os.RemoveAll(g.configs[gone].Dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(g.configs[gone].Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	g.configs[gone].RefuseEmpty = true
	// Join may include the server's own address, as in a list that all servers share.
	g.configs[gone].Join = []string{g.configs[gone].AdminListen, g.leader().AdminAddr()}
	g.start(gone)
	g.waitReady()
	members := g.status().GetMembers()
	if len(members) != 3 || slices.ContainsFunc(members, func(m *pb.MetaMember) bool { return m.GetId() == id || !m.GetVoter() }) {
		t.Errorf("without %s the members are %v", id, members)
	}
}

// A new server is to begin a cluster, but one of its Join addresses belongs to a running
// cluster. The error tells the operator to join that one.
func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	cfg := metaserver.Config{
		Dir: filepath.Join(t.TempDir(), "new"), ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0",
		Bootstrap: true, Join: []string{"127.0.0.1:1", g.leader().AdminAddr()},
	}
	if s, err := metaserver.Start(t.Context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "--join "+g.leader().AdminAddr()) {
		t.Errorf("a second cluster: %v", err)
		if s != nil {
			_ = s.Close(t.Context())
		}
	}
	if _, err := os.Stat(cfg.Dir); err == nil {
		t.Error("a folder was made")
	}
}

// A server that waits for others at its start can be stopped, without an error.
func TestAWaitingStartEnds(t *testing.T) {
	cfg := metaserver.Config{
		Dir: t.TempDir(), ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", Join: []string{"127.0.0.1:1"}, Logger: servers.Logger(t),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := metaserver.Run(ctx, cfg); err != nil {
		t.Errorf("asked to end while it waits: %v", err)
	}
}

// A new server has two Join addresses. One belongs to another cluster by now, and the
// server's own cluster is down. The server waits for its own.
func TestAForeignAddressEndsNoJoin(t *testing.T) {
	t.Parallel()
	g, foreign := startGroup(t, 1, nil), startGroup(t, 1, nil)
	cluster, admin := g.servers[0].Cluster(), g.servers[0].AdminAddr()
	g.stop(0)
	dir := t.TempDir()
	identity := fmt.Sprintf(`{"format":1,"cluster":%q,"server":%q,"bootstrap":false,"formed":false}`, cluster, strings.Repeat("7", 32))
	if err := os.WriteFile(filepath.Join(dir, "ashlar-meta.json"), []byte(identity), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := metaserver.Start(t.Context(), metaserver.Config{
		Dir: dir, ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0",
		Join: []string{foreign.servers[0].AdminAddr(), admin}, Replica: quickReplicaConfig(), Logger: servers.Logger(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close(g.context()) }()
	ended := make(chan error, 1)
	go func() { ended <- s.Wait() }()
	g.start(0)
	select {
	case err := <-ended:
		t.Fatalf("it gave up: %v", err)
	case <-s.Ready():
	}
}
