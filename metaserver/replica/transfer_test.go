package replica

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

func TestATransferToADeadMemberIsRefused(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	l := g.leader()
	before := *l.lead.now.Load()
	g.members[1].kill()
	g.put("key", "value")
	if err := l.TransferLeadershipTo(testContext(t), "m1"); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("the transfer: %v", err)
	}
	if after := *l.lead.now.Load(); after != before {
		t.Errorf("leadership was %+v, and is %+v", before, after)
	}
	if err := l.TransferLeadership(testContext(t)); err != nil || g.leader().name != "m2" {
		t.Errorf("the transfer to any voter: %v", err)
	}
}

// Raft would refuse them for its election timeout, which outlasts this test.
func TestWritesGoOnWhileASuccessorHangs(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	l := g.leader()
	release := g.net.holdAnswers(l.name, g.members[1])
	defer release()
	g.put("key", "first")
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- l.TransferLeadershipTo(ctx, "m1") }()
	for range 3 {
		l.awaitLook()
		if _, err := l.Propose(testContext(t), putCommand("key", "meanwhile")); err != nil {
			t.Fatal(err)
		}
	}
	release()
	if err := <-ended; err != nil {
		// A busy machine has used up the wait.
		wait.Until(t, "the transfer succeeds", func() bool { return l.TransferLeadershipTo(ctx, "m1") == nil })
	}
	wait.Until(t, "the successor leads", func() bool { return g.leader().name == "m1" })
}

// This test calls raft past the guard of handOver. A busy machine may hold an election in between, so it tries again.
func TestALeaderRecoversFromATransferThatNeverEnds(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.DialTimeout = time.Second, waitTimeout })
	l, hung, third := g.members[0], g.members[1], g.members[2]
	wedged := l.raftNode()
	lead := func() {
		wait.Until(t, l.name+" leads", func() bool {
			if next := g.leader(); next != l {
				_ = next.TransferLeadershipTo(testContext(t), l.name)
			}
			return l.lead.now.Load().Leader
		})
	}
	wait.Until(t, "raft is wedged, and is replaced", func() bool {
		lead()
		release := g.net.holdAnswers(l.name, hung)
		g.put("key", "before")
		g.put("key", "the follower lacks this")
		for range 2 {
			_ = l.await(testContext(t), l.raftNode().LeadershipTransferToServer(raft.ServerID(hung.name), raft.ServerAddress(hung.address)))
		}
		wait.Until(t, "the term ends", func() bool {
			hung.makeCandidate(third)
			return !l.lead.now.Load().Leader
		})
		release()
		lead()
		return l.raftNode() != wedged
	})
	g.put("key", "after")
	g.checkSameState()
}
