package metaserver_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/proxy"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// loseMajority stops a group of three that has one blockserver and holds one object, and
// returns how its last member recovers.
func loseMajority(t *testing.T) (*group, metaserver.Config) {
	g, cfg, _ := loseMajorityWith(t)
	return g, cfg
}

func loseMajorityWith(t *testing.T) (*group, metaserver.Config, *node) {
	t.Helper()
	g := startGroup(t, 3, nil)
	n := g.registerNode()
	g.mustCall(protocol.PathCommit, g.openSession().inlineCommit("kept", []byte("kept")), &pb.CommitAnswer{})
	g.awaitApplied()
	for i := range g.servers {
		g.stop(i)
	}
	cfg := g.configs[2]
	cfg.RecoverFromSurvivor, cfg.AcceptLoss = true, true
	return g, cfg, n
}

// elsewhere is cfg at addresses of its own.
func elsewhere(cfg metaserver.Config) metaserver.Config {
	at := ownHost() + ":0"
	cfg.ClientListen, cfg.RaftListen, cfg.AdminListen = at, at, at
	return cfg
}

// lost starts the two lost members together. Their clients have not met the new group.
func (g *group) lost(join ...string) *group {
	g.t.Helper()
	lost := &group{t: g.t, configs: slices.Clone(g.configs[:2]), servers: make([]*metaserver.Server, 2), client: rpc.NewClient(rpc.ClientConfig{Timeout: generous})}
	g.t.Cleanup(lost.close)
	for i := range lost.servers {
		lost.configs[i].Join = join
		lost.start(i)
	}
	return lost
}

// TestTheLostComeBackTogether: two lost metaservers are a majority of the old group, and find
// nobody of the new one. They serve nothing once a blockserver tells that it has seen the new
// generation. A newcomer that finds both groups joins the new one, even if that responds later.
func TestTheLostComeBackTogether(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, cfg, blockserver := loseMajorityWith(t)
	g.configs[2] = elsewhere(cfg)
	g.start(2)
	<-g.servers[2].Ready()
	lost := g.lost() // the blockserver has not met the new group yet
	lost.mustCall(protocol.PathCommit, lost.openSession().inlineCommit("not told yet", []byte("x")), &pb.CommitAnswer{})

	far, err := proxy.New(ownHost()+":0", g.servers[2].AdminAddr(), false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(far.Close)
	far.SetDelay(200*time.Millisecond, 0)
	newcomer := elsewhere(metaserver.Config{
		Dir: filepath.Join(g.dir, "newcomer"), Replica: quickReplicaConfig(), Logger: servers.Logger(t),
		Join: []string{lost.servers[0].AdminAddr(), lost.servers[1].AdminAddr(), far.Address()},
	})
	g.configs = append(g.configs, newcomer)
	g.start(3)
	<-g.servers[3].Ready()
	begun := g.status()
	if n := len(begun.GetMembers()); n != 2 {
		t.Errorf("the newcomer has joined another group than the new one, which has %d members", n)
	}

	blockserver.met.Store(begun.GetVersion())
	refused := func() bool {
		_, err := lost.lookup(lost.leader(), "kept", pb.Level_LEVEL_LINEARIZABLE, nil)
		return protocol.KindOf(err) == protocol.Unavailable && strings.Contains(err.Error(), "without these metaservers")
	}
	wait.Until(lost.t, "the lost ones serve nothing", refused)
}

// TestTheLostAskBlockservers: where a blockserver has seen the new group, the lost metaservers
// take no write from the beginning.
func TestTheLostAskBlockservers(t *testing.T) {
	t.Parallel()
	g, _, blockserver := loseMajorityWith(t)
	blockserver.met.Store(&pb.Version{Generation: 7, Counter: 1})
	lost := g.lost()
	open := &pb.SessionOpenRequest{}
	wait.Until(lost.t, "the lost ones say that the cluster has gone on", func() bool {
		err := lost.client.Call(g.context(), lost.leader().ClientAddr(), protocol.PathSessionOpen, open, &pb.SessionOpenAnswer{})
		if err == nil {
			t.Fatal("they have taken a write")
		}
		return strings.Contains(err.Error(), "without these metaservers")
	})
}

// TestALostOneRemembersTheLaterGeneration: a lost metaserver that starts alone has nobody who
// tells the log of the later generation. It takes no write, however long that lasts.
func TestALostOneRemembersTheLaterGeneration(t *testing.T) {
	t.Parallel()
	g, _, blockserver := loseMajorityWith(t)
	blockserver.met.Store(&pb.Version{Generation: 7, Counter: 1})
	g.start(0)
	wait.Until(g.t, "it says which generation a blockserver has met", func() bool {
		err := g.client.Call(g.context(), g.servers[0].ClientAddr(), protocol.PathSessionOpen, &pb.SessionOpenRequest{}, &pb.SessionOpenAnswer{})
		return err != nil && strings.Contains(err.Error(), "has seen generation 7")
	})
}

// TestTheLostHearOfTheNewGroup: lost metaservers that lead and follow each other end once the
// new group answers, although the machine of their third member swallows what is sent there.
func TestTheLostHearOfTheNewGroup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g, cfg := loseMajority(t)
	g.configs[2] = elsewhere(cfg)
	g.start(2)
	<-g.servers[2].Ready()
	g.stop(2)
	dead, err := net.Listen("tcp", cfg.RaftListen)
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	lost := g.lost(g.configs[2].AdminListen)
	lost.leader()
	g.start(2)
	for i, s := range lost.servers {
		if err := s.Wait(); protocol.KindOf(err) != protocol.Removed {
			t.Errorf("lost metaserver %d: %v", i, err)
		}
	}
}

// TestALostOneServesNobody: a lost metaserver asks for a successor before it answers clients,
// and one machine that swallows what is sent there does not keep it from hearing.
func TestALostOneServesNobody(t *testing.T) {
	t.Parallel()
	g, cfg := loseMajority(t)
	g.configs[2] = cfg
	g.start(2)
	<-g.servers[2].Ready()
	dead, err := net.Listen("tcp", ownHost()+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	c := rpc.NewClient(rpc.ClientConfig{Timeout: 100 * time.Millisecond})
	defer c.Close()
	// A start waits only so long for the others. If a busy machine uses that up, it starts again.
	for range 4 {
		g.configs[0].Join = []string{dead.Addr().String()}
		begun := time.Now()
		g.start(0)
		lost, ended := g.servers[0], make(chan error, 1)
		go func() { ended <- lost.Wait() }()
		for c.Call(t.Context(), lost.ClientAddr(), protocol.PathClusterStatus, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_STALE}, &pb.ClusterStatus{}) != nil {
			if len(ended) > 0 {
				if err := <-ended; protocol.KindOf(err) != protocol.Removed {
					t.Error(err)
				}
				return
			}
		}
		if time.Since(begun) < metaserver.SuccessorTimeout {
			break
		}
		g.stop(0)
	}
	t.Fatal("it has answered a client")
}

// TestRecoveryNeedsAnswers: a start that is asked to end hears from nobody, and must not take
// the others for lost.
func TestRecoveryNeedsAnswers(t *testing.T) {
	t.Parallel()
	g, cfg := loseMajority(t)
	g.start(0)
	g.start(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := metaserver.BeginRecovery(ctx, cfg); protocol.KindOf(err) != protocol.Canceled {
		t.Errorf("a recovery while a majority answers: %v", err)
	}
	g.start(2)
	g.waitReady()
}

// TestRecoverFromSurvivor: two of three metaservers are lost. The third begins a new group
// with its metadata. If the lost ones come back, they stop. New members can join.
func TestRecoverFromSurvivor(t *testing.T) {
	g, cfg := loseMajority(t)
	refused := func(what string, cfg metaserver.Config, kind protocol.Kind, says string) {
		t.Helper()
		s, err := metaserver.Start(g.context(), cfg)
		if err == nil {
			_ = s.Close(g.context())
		}
		if protocol.KindOf(err) != kind || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", what, err)
		}
	}
	unsaid := cfg
	unsaid.AcceptLoss = false
	refused("without a word for the loss", unsaid, protocol.InvalidArgument, "needs --accept-loss, because the other voters could commit without this one.\n\nKept: all that this metaserver holds, up to version 1.")
	empty := cfg
	empty.Dir = t.TempDir()
	refused("an empty folder", empty, protocol.InvalidArgument, "no metadata")
	g.start(1)
	refused("the cluster has a quorum", cfg, protocol.PreconditionFailed, "2 of 3 metaservers")
	g.stop(1)

	old := g.configs[2]
	g.configs[2] = cfg
	g.start(2)
	<-g.servers[2].Ready()
	if got, err := g.lookup(g.leader(), "kept", pb.Level_LEVEL_LINEARIZABLE, nil); err != nil || string(got.GetInline()) != "kept" {
		t.Errorf("%v, %v", got, err)
	}
	begun := g.status()
	var set pb.WorkSetAnswer
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{}, &set)
	if len(begun.GetMembers()) != 1 || begun.GetVersion().GetGeneration() < 2 || set.GetSettings().GetPausedClasses() != state.HeldByRestore {
		t.Errorf("recovered: %v, %v", begun, &set)
	}
	refusedElsewhere := g.configs[1]
	refusedElsewhere.RecoverFromSurvivor, refusedElsewhere.AcceptLoss = true, true
	refused("from another one as well", refusedElsewhere, protocol.PreconditionFailed, "has continued without this metaserver")

	// The operator has left the flag on the command line.
	g.stop(2)
	restored := old
	restored.RestoreFrom, restored.RestoreGeneration = "a-backup", begun.GetVersion().GetGeneration()+1
	refused("a backup over what was recovered", restored, protocol.InvalidArgument, "restore on an empty folder")
	g.start(2)
	<-g.servers[2].Ready()
	if again := g.status(); again.GetVersion().GetGeneration() != begun.GetVersion().GetGeneration() {
		t.Errorf("recovered once more: %v", again)
	}

	for i := range 2 {
		g.start(i)
	}
	for i := range 2 {
		if err := g.servers[i].Wait(); protocol.KindOf(err) != protocol.Removed {
			t.Errorf("lost metaserver %d comes back: %v", i, err)
		}
		g.stop(i)
		g.configs[i].Dir += "-anew"
		g.configs[i].Join = []string{old.AdminListen}
		g.start(i)
	}
	g.waitReady()
	if n := len(g.status().GetMembers()); n != 3 {
		t.Errorf("%d members", n)
	}
}

// TestRecoveryIsCutShort: a recovery may be interrupted at any point, and the next start
// completes it.
func TestRecoveryIsCutShort(t *testing.T) {
	tier.Need(t, tier.Full)
	g, cfg := loseMajority(t)
	whole := os.DirFS(cfg.Dir)
	begin := func(cfg metaserver.Config) error { return metaserver.BeginRecovery(g.context(), cfg) }
	for name, cut := range map[string]func(metaserver.Config) error{
		"while the successor is built": func(cfg metaserver.Config) error {
			return os.MkdirAll(filepath.Join(cfg.Dir, "successor", "state"), 0o700)
		},
		"before the successor takes the place": begin,
		"while the old folder goes": func(cfg metaserver.Config) error {
			if err := begin(cfg); err != nil {
				return err
			}
			return os.RemoveAll(filepath.Join(cfg.Dir, "replica", "state"))
		},
		"before the generation begins": func(cfg metaserver.Config) error {
			if err := begin(cfg); err != nil {
				return err
			}
			return metaserver.AdoptSuccessor(cfg.Dir)
		},
	} {
		one := cfg
		one.Dir = filepath.Join(t.TempDir(), "meta")
		if err := os.CopyFS(one.Dir, whole); err != nil {
			t.Fatal(err)
		}
		if err := cut(one); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		// Each recovery begins another generation, and a client accepts no lower one than
		// before.
		g.client.Close()
		g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous})
		g.configs[2] = one
		g.start(2)
		<-g.servers[2].Ready()
		if got, err := g.lookup(g.leader(), "kept", pb.Level_LEVEL_LINEARIZABLE, nil); err != nil || string(got.GetInline()) != "kept" {
			t.Errorf("%s: %v, %v", name, got, err)
		}
		g.stop(2)
	}
}
