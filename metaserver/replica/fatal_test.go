package replica

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// stub is a listener for replicas that nobody connects to.
type stub struct{ net.Listener }

func (stub) Close() error   { return nil }
func (stub) Addr() net.Addr { return &net.TCPAddr{} }

// If an append to its log fails, a leader stops. Its proposer gets no false answer, its
// port closes, OnFatal is called, and the other members go on.
func TestFailedAppendEndsTheLeader(t *testing.T) {
	t.Parallel()
	broken := errors.New("input/output error")
	g := newGroup(t, 3, electsByItself)
	g.put("key", "before")
	l := g.leader()
	l.logs.InjectFault(func() error { return broken })
	_, err := l.Propose(testContext(t), putCommand("key", "lost"))
	switch protocol.KindOf(err) {
	case protocol.UnknownOutcome, protocol.Unavailable:
	default:
		t.Fatalf("a failed append answered %v", err)
	}
	if err := <-l.fatal; !errors.Is(err, broken) {
		t.Fatalf("OnFatal was told %v", err)
	}
	if _, err := l.View(testContext(t), pb.Level_LEVEL_STALE, protocol.Version{}); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("a failed replica reads: %v", err)
	}
	if !strings.Contains(l.Status().Fatal, "input/output") {
		t.Fatalf("status says %q", l.Status().Fatal)
	}
	wait.Until(t, "the port is closed", func() bool {
		c, err := net.Dial("tcp", l.address)
		if err == nil {
			_ = c.Close()
		}
		return err != nil
	})
	l.kill()
	g.put("key", "after")
	l.start()
	g.put("key", "again")
	g.checkSameState()
}

// A replica stops when it finds that its digest differs from the leader's.
func TestDivergedStateEndsTheReplica(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	m := g.members[0]
	marked, err := m.Propose(testContext(t), &record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}})
	if err != nil || marked.Kind != 0 {
		t.Fatalf("%v %v", marked, err)
	}
	same := &record.CompareDigest{Mark: marked.GetDigest().GetMark(), Digest: marked.GetDigest().GetDigest()}
	if r, err := m.Propose(testContext(t), &record.Command{Body: &record.Command_CompareDigest{CompareDigest: same}}); err != nil || r.Kind != 0 {
		t.Fatalf("%v %v", r, err)
	}
	other := &record.CompareDigest{Mark: same.Mark, Digest: make([]byte, 32)}
	if _, err := m.Propose(testContext(t), &record.Command{Body: &record.Command_CompareDigest{CompareDigest: other}}); err == nil {
		t.Fatal("a diverged replica answers")
	}
	if err := <-m.fatal; !errors.Is(err, state.ErrDiverged) || metadamage.Of(err) == nil {
		t.Fatalf("OnFatal was told %v", err)
	}
	if _, err := m.Propose(testContext(t), putCommand("key", "value")); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("a diverged replica takes commands: %v", err)
	}
}

func TestForeignClusterReachesNobody(t *testing.T) {
	t.Parallel()
	a, b := newGroup(t, 1, nil), newGroup(t, 1, nil)
	x, y := a.members[0], b.members[0]
	x.places.mu.Lock()
	x.places.last = map[string]place{"stranger": {found: y.address}}
	x.places.mu.Unlock()
	if _, err := x.layer.Stream().Dial("stranger", 5*time.Second); protocol.KindOf(err) != protocol.WrongCluster {
		t.Fatalf("raft role: %v", err)
	}
	if _, err := x.layer.DialTerm(testContext(t), y.name, y.address); protocol.KindOf(err) != protocol.WrongCluster {
		t.Fatalf("term role: %v", err)
	}
	x.addInVain("stranger", y.address)
	for _, m := range x.Status().Members {
		if m.ID == "stranger" && m.Voter {
			t.Fatal("a foreign replica votes")
		}
	}
	if err := y.SetCluster(a.cluster); protocol.KindOf(err) != protocol.WrongCluster {
		t.Fatalf("a change of cluster: %v", err)
	}
	a.put("key", "a")
	b.put("key", "b")
}

// A leader whose disk hangs still sends heartbeats. It must give up leadership so that the
// others can elect another leader, and it comes back when its disk works again.
func TestAStalledDiskGivesLeadershipUp(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, electsByItself)
	g.put("key", "before")
	l := g.leader()
	resume := make(chan struct{})
	l.logs.InjectFault(func() error { <-resume; return nil })
	outcome := make(chan error, 1)
	go func() {
		_, err := l.Propose(context.Background(), putCommand("key", "stalled"))
		outcome <- err
	}()
	wait.Until(t, "another leader", func() bool {
		for _, m := range g.others(l) {
			if m.lead.now.Load().Leader {
				return true
			}
		}
		return false
	})
	close(resume)
	if err := <-outcome; err != nil && protocol.KindOf(err) != protocol.UnknownOutcome && protocol.KindOf(err) != protocol.NotLeader {
		t.Fatalf("the stalled proposal: %v", err)
	}
	g.put("key", "after")
	g.checkSameState()
}

func TestALongWriteOnASlowDiskIsNoHang(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	const timeout = time.Second
	g := newGroup(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout = timeout })
	l := g.leader()
	for _, m := range g.others(l) {
		m.ReportRefusal("a slow leader must not hand over in this test")
		wait.Until(t, "the leader knows that", func() bool { return l.said(m) == link.Refusing })
	}
	l.logs.InjectFault(slowDisk{timeout * maxStallFactor / outlierFactor}.Write)
	wait.Until(t, "the leader knows that its disk is slow", func() bool {
		g.put("key", "usual")
		return l.stallLimit() == maxStallFactor*timeout
	})
	before := *l.lead.now.Load()
	l.logs.InjectFault(slowDisk{2 * stallFactor * timeout}.Write)
	_, err := l.Propose(t.Context(), putCommand("key", "outlier"))
	if after := *l.lead.now.Load(); err != nil || after != before {
		t.Errorf("leadership was %+v, and is %+v: %v", before, after, err)
	}
}

// The disk may begin to hang under the applier, while nothing writes to the log.
func TestAStalledApplierGivesLeadershipUp(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for _, when := range []string{"while it leads", "before its election"} {
		t.Run(when, func(t *testing.T) {
			g := newGroup(t, 3, electsByItself)
			g.put("key", "before")
			l := g.leader()
			stalled := l
			if when == "before its election" {
				stalled = g.others(l)[0]
			}
			others := g.others(stalled)
			committed := l.raftNode().CommitIndex()
			func() {
				stalled.states.mu.Lock()
				defer stalled.states.mu.Unlock()
				go func() { _, _ = l.Propose(t.Context(), putCommand("key", "stalled")) }()
				wait.Until(t, "the commit", func() bool { return l.raftNode().CommitIndex() > committed || !l.lead.now.Load().Leader })
				if stalled != l {
					for _, s := range l.raftNode().GetConfiguration().Configuration().Servers {
						if string(s.ID) == stalled.id {
							_ = l.raftNode().LeadershipTransferToServer(s.ID, s.Address).Error() // Under load, another may win.
						}
					}
					wait.Until(t, "the first entries of a new leader", func() bool {
						// They are an empty entry and a barrier.
						return stalled.raftNode().CommitIndex() >= committed+3 ||
							others[0].raftNode().State() == raft.Leader || others[1].raftNode().State() == raft.Leader
					})
				}
				resume := make(chan struct{})
				defer close(resume)
				stalled.logs.InjectFault(func() error { <-resume; return nil })
				wait.Until(t, "another leader", func() bool {
					return others[0].lead.now.Load().Leader || others[1].lead.now.Load().Leader
				})
			}()
			g.put("key", "after")
			g.checkSameState()
		})
	}
}
