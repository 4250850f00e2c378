package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMain(m *testing.M) {
	// These tests mostly wait for elections and disks, so more of them may run at the same
	// time than there are processors. A -parallel flag is parsed later and has priority.
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	// TestALeaderRecoversFromATransferThatNeverEnds leaves these behind, and nothing can end them.
	const inRaft = "github.com/hashicorp/raft.(*Raft)."
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction(inRaft+"leadershipTransfer"), goleak.IgnoreTopFunction(inRaft+"leaderLoop.func2"))
}

// waitTimeout is how long a test waits for a state.
const waitTimeout = 60 * time.Second

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// group is a group of replicas in one process, on loopback. The network between them can be
// cut.
type group struct {
	t       testing.TB
	net     *network
	cluster protocol.ID
	dir     string
	tweak   func(*Config)
	members []*member
}

// member is one folder and address, and the replica that runs on them.
type member struct {
	*Replica
	mu      sync.Mutex // guards Replica and running against clients on other goroutines
	g       *group
	name    string
	dir     string
	address string
	fatal   chan error
	running bool
}

// electsByItself gives a member timeouts that really pass. A test that uses it must allow an
// election at any moment, because a busy machine stands still for longer than they last.
func electsByItself(cfg *Config) { cfg.HeartbeatTimeout = 300 * time.Millisecond }

// newGroup is newGroupInEveryTier, but skips the test in the quick tier.
func newGroup(t testing.TB, n int, tweak func(*Config)) *group {
	t.Helper()
	tier.Need(t, tier.CI)
	return newGroupInEveryTier(t, n, tweak)
}

// newGroupInEveryTier starts n members, with m0 as their leader. No member of several begins an election
// by itself, however slow the machine is, unless tweak gives it shorter timeouts.
func newGroupInEveryTier(t testing.TB, n int, tweak func(*Config)) *group {
	t.Helper()
	g := &group{t: t, net: newNetwork(), dir: t.TempDir(), tweak: tweak}
	_, _ = rand.Read(g.cluster[:])
	t.Cleanup(g.close)
	for i := range n {
		m := g.newMember(fmt.Sprintf("m%d", i))
		m.start()
		if i == 0 {
			m.bootstrap()
			continue
		}
		g.addVoter(m)
	}
	return g
}

// bootstrap makes m the only member and the leader.
func (m *member) bootstrap() {
	m.g.t.Helper()
	if err := m.Bootstrap(testContext(m.g.t), m.g.cluster, &record.Settings{Redundancy: 3, Quorum: 2}); err != nil {
		m.g.t.Fatal(err)
	}
}

// beginElection makes m a candidate now. It asks again if a call is lost.
func (m *member) beginElection() {
	wait.For(func() bool {
		m.makeCandidate(m)
		return m.raftNode().State() != raft.Follower
	})
}

// makeCandidate makes another member begin an election now. It leaves alone one that has
// begun or won an election, because it would have to win again.
func (m *member) makeCandidate(other *member) {
	if other.raftNode().State() != raft.Follower {
		return
	}
	now := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_ = m.engine.transport.TimeoutNow(raft.ServerID(other.name), raft.ServerAddress(other.address), now, &raft.TimeoutNowResponse{})
}

// addVoter makes a running replica a voter, through whichever member leads.
func (g *group) addVoter(m *member) {
	g.t.Helper()
	if err := m.SetCluster(g.cluster); err != nil {
		g.t.Fatal(err)
	}
	deadline := time.Now().Add(waitTimeout)
	for {
		err := g.leader().AddMember(testContext(g.t), m.name, m.address)
		if err == nil {
			return
		}
		if protocol.KindOf(err) == protocol.InvalidArgument || time.Now().After(deadline) {
			g.t.Fatal(err)
		}
	}
}

// addInVain tries to add a server that never answers. It stays a member without a vote.
func (m *member) addInVain(id, address string) {
	m.g.t.Helper()
	wait.WithGrowingLimit(m.g.t, func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		err := m.AddMember(ctx, id, address)
		if err == nil {
			m.g.t.Fatalf("%s has joined", id)
		}
		if protocol.KindOf(err) != protocol.Unavailable || suffrageOf(m.servers(), id) != raft.Nonvoter {
			return fmt.Errorf("adding %s: %w; the members are %v", id, err, m.servers())
		}
		return nil
	})
}

func (g *group) newMember(name string) *member {
	m := &member{g: g, name: name, dir: filepath.Join(g.dir, name), fatal: make(chan error, 1)}
	g.members = append(g.members, m)
	return m
}

func (m *member) config() Config {
	cfg := Config{
		Dir: m.dir, ID: m.name, Advertise: m.address,
		HeartbeatTimeout: 10 * waitTimeout, Pace: 100 * time.Millisecond,
		CommitTimeout: 5 * time.Millisecond, SnapshotInterval: 20 * time.Millisecond, SnapshotThreshold: 1 << 40,
		DialTimeout: 5 * time.Second, ReadTimeout: 20 * time.Second,
		OnFatal: func(err error) { m.fatal <- err },
		dial:    m.g.net.dialer(m.name),
		noSync:  true,
		// Groups have members with both kinds of log.
		LogInSegments: m.name[len(m.name)-1]%2 == 1,
	}
	if os.Getenv("ASHLAR_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("member", m.name)
	}
	if m.g.tweak != nil {
		m.g.tweak(&cfg)
	}
	return cfg
}

// tryStart starts the replica on its folder. If it had an address before, it gets the same
// one.
func (m *member) tryStart() error {
	at := m.address
	if at == "" {
		at = "127.0.0.1:0"
	}
	var ln net.Listener
	wait.Until(m.g.t, "the port is free again", func() (ok bool) {
		var err error
		ln, err = net.Listen("tcp", at)
		return err == nil
	})
	m.address = ln.Addr().String()
	m.g.net.nameAddress(m.address, m.name)
	cfg := m.config()
	cfg.Listener = ln
	r, err := Open(cfg)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Replica, m.running = r, true
	return nil
}

func (m *member) start() {
	m.g.t.Helper()
	if err := m.tryStart(); err != nil {
		m.g.t.Fatal(err)
	}
}

// currentReplica returns the member's present replica, for clients on other goroutines.
func (m *member) currentReplica() *Replica {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.Replica
}

// kill stops the replica without handing over leadership.
func (m *member) kill() {
	m.running = false
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := m.shutDown(ctx, false); err != nil {
		m.g.t.Logf("kill %s: %v", m.name, err)
	}
}

func (m *member) stop() {
	m.g.t.Helper()
	m.running = false
	if err := m.Close(testContext(m.g.t)); err != nil {
		m.g.t.Fatal(err)
	}
}

func (g *group) close() {
	g.net.heal()
	for _, m := range g.members {
		if m.running {
			m.kill()
		}
		if g.t.Failed() && m.Replica != nil {
			m.logLastHandover()
		}
	}
}

// logLastHandover explains a change of leader that a test did not expect.
func (m *member) logLastHandover() {
	if why, count := m.LastHandover(); count > 0 {
		m.g.t.Logf("handover %d of %s: %s", count, m.name, why)
	}
}

// leader waits until a member leads and can serve, and returns it.
func (g *group) leader() *member {
	g.t.Helper()
	var found *member
	wait.Until(g.t, "a leader", func() bool {
		found = nil
		for _, m := range g.members {
			// A deposed leader can store the new term before it notices that raft has stepped down.
			leads := m.running && m.lead.now.Load().Leader && m.raftNode().State() == raft.Leader
			if leads && (found == nil || m.logs.Term() > found.logs.Term()) {
				found = m
			}
		}
		return found != nil && found.lead.now.Load().Leader && found.raftNode().State() == raft.Leader
	})
	return found
}

func (g *group) others(than *member) (out []*member) {
	for _, m := range g.members {
		if m != than && m.running {
			out = append(out, m)
		}
	}
	return out
}

func putCommand(key, value string) *record.Command {
	return &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: "bucket", Name: key, Inline: []byte(value), Size: uint64(len(value)),
	}}}
}

// put proposes through the present leader until the write has succeeded for certain.
func (g *group) put(key, value string) protocol.Version {
	g.t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for {
		r, err := g.leader().Propose(testContext(g.t), putCommand(key, value))
		if err == nil && r.Kind == 0 {
			return protocol.Version{Generation: r.Version.Generation, Counter: r.Version.Counter}
		}
		if err == nil || time.Now().After(deadline) {
			g.t.Fatalf("put: %v %v", r, err)
		}
	}
}

// read reads through the present leader until one has answered.
func (g *group) read(key string) (value string) {
	g.t.Helper()
	wait.Until(g.t, "a leader reads "+key, func() bool {
		var err error
		value, err = g.leader().get(testContext(g.t), pb.Level_LEVEL_LINEARIZABLE, key)
		return err == nil
	})
	return value
}

func readKey(v state.View, key string) (string, error) {
	a, err := state.LookupObject(v, &pb.LookupRequest{Bucket: "bucket", Name: key})
	if errors.Is(err, &protocol.Error{Kind: protocol.NotFound}) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return string(a.Inline), nil
}

func (m *member) get(ctx context.Context, level pb.Level, key string) (string, error) {
	return getFrom(ctx, m.Replica, level, key)
}

func getFrom(ctx context.Context, r *Replica, level pb.Level, key string) (string, error) {
	v, err := r.View(ctx, level, protocol.Version{})
	if err != nil {
		return "", err
	}
	defer v.Close()
	return readKey(v, key)
}

// checkSameState waits until every running member has applied the leader's last entry, and
// compares their digests and counters.
func (g *group) checkSameState() {
	g.t.Helper()
	var target uint64
	var want []byte
	{
		var v state.View
		wait.Until(g.t, "a leader shows its state", func() (ok bool) {
			var err error
			v, err = g.leader().View(testContext(g.t), pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
			if err != nil && protocol.KindOf(err) != protocol.NotLeader {
				g.t.Fatal(err)
			}
			return err == nil
		})
		row, err := state.ClusterRow(v)
		if err = errors.Join(err, state.Check(v), v.Close()); err != nil {
			g.t.Fatal(err)
		}
		target, want = row.AppliedIndex, row.Digest
	}
	for _, m := range g.members {
		if !m.running {
			continue
		}
		var row *record.Cluster
		wait.Until(g.t, m.name+" has applied the leader's last entry", func() bool {
			v, err := m.View(testContext(g.t), pb.Level_LEVEL_STALE, protocol.Version{})
			if err != nil {
				g.t.Fatal(err)
			}
			defer v.Close()
			if row, err = state.ClusterRow(v); err != nil {
				g.t.Fatal(err)
			}
			return row.AppliedIndex >= target
		})
		if row.AppliedIndex == target && string(row.Digest) != string(want) {
			g.t.Fatalf("%s has digest %x at entry %d, the leader %x", m.name, row.Digest, target, want)
		}
	}
}
