package metaserver_test

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (g *group) askToStop(q *pb.NodeStopRequest) *pb.NodeStopAnswer {
	g.t.Helper()
	ans := &pb.NodeStopAnswer{}
	g.mustCall(protocol.PathNodeStop, q, ans)
	return ans
}

// Each block gets its second copy only after the next one was committed, so the log always has a block with one copy.
func TestCopiesInFlightAllowAStop(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := startGroup(t, 1, func(cfg *metaserver.Config) { cfg.Redundancy, cfg.Quorum = 3, 1 })
	nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode()}
	s := g.openSession()
	var lacking *pb.Blocks
	write := func() {
		b, claims := g.makeBlocks(1, nodes[0])
		g.mustCall(protocol.PathCommit, s.blocksCommit(protocol.Hash(b.Hashes).String(), b, claims), &pb.CommitAnswer{})
		if lacking != nil {
			g.mustCall(protocol.PathClaims, &pb.ClaimsRequest{Blocks: lacking, Claims: g.makeClaims(1, nodes[2])}, &pb.ClaimsAnswer{})
		}
		lacking = b
	}
	write()
	var asking sync.WaitGroup
	var isDone atomic.Bool
	asking.Go(func() {
		defer isDone.Store(true)
		for _, to := range []pb.NodeState{pb.NodeState_NODE_STATE_MAINTENANCE, pb.NodeState_NODE_STATE_UP} {
			if err := g.client.Call(t.Context(), g.servers[0].ClientAddr(), protocol.PathNodeSet, &pb.NodeSetRequest{Node: 1, State: to}, &pb.NodeSetAnswer{}); err != nil {
				t.Errorf("%v: %v", to, err)
			}
			var ans pb.NodeStopAnswer
			if err := g.client.Call(t.Context(), g.servers[0].ClientAddr(), protocol.PathNodeStop, &pb.NodeStopRequest{Node: 1}, &ans); !ans.MayStop {
				t.Errorf("node 1 is %v, and may not stop: %v, %v", to, &ans, err)
			}
		}
	})
	wait.Until(t, "the answers", func() bool { write(); return isDone.Load() })
	asking.Wait()

	// The last block never gets its second copy. It is no reason against the node that lacks it.
	if ans := g.askToStop(&pb.NodeStopRequest{Node: 1}); ans.MayStop || ans.AlwaysNeeded || !bytes.Equal(ans.Critical, lacking.Hashes) {
		t.Errorf("with a copy that does not arrive: %v", ans)
	}
	if ans := g.askToStop(&pb.NodeStopRequest{Node: 3}); !ans.MayStop {
		t.Errorf("the node without that copy: %v", ans)
	}
}

func TestOnlyABucketWithOneCopyForbidsAStop(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for _, copies := range []uint32{1, 2} {
		g := startGroup(t, 1, nil)
		nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode()}
		b, claims := g.makeBlocks(2, nodes[:copies]...)
		commit := g.openSession().blocksCommit("object", b, claims)
		set := &pb.BucketSetRequest{Bucket: commit.Bucket, Redundancy: &copies, AcceptLessRedundancy: true}
		g.mustCall(protocol.PathBucketSet, set, &pb.BucketSetAnswer{})
		g.mustCall(protocol.PathCommit, commit, &pb.CommitAnswer{})
		var ans *pb.NodeStopAnswer
		wait.Until(t, "the end of a script's loop", func() bool {
			ans = g.askToStop(&pb.NodeStopRequest{Node: 1})
			return ans.MayStop || ans.AlwaysNeeded
		})
		namesBucket := strings.HasSuffix(ans.Why, "bucket "+commit.Bucket)
		if ans.MayStop != (copies == 2) || namesBucket == ans.MayStop || len(ans.Critical) > 0 {
			t.Errorf("with %d copies: %v", copies, ans)
		}
		if ans := g.askToStop(&pb.NodeStopRequest{Nodes: []uint32{1}}); strings.HasSuffix(ans.Why, commit.Bucket) {
			t.Errorf("a server learns the name of a bucket: %v", ans)
		}
	}
}

func TestOnlyOneOfTwoOperatorsGetsMaintenance(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	var allowed atomic.Int32
	var asking sync.WaitGroup
	for _, n := range []*node{g.registerNode(), g.registerNode(), g.registerNode(), g.registerNode()} {
		asking.Go(func() {
			q := &pb.NodeSetRequest{Node: n.number, State: pb.NodeState_NODE_STATE_MAINTENANCE}
			if g.client.Call(t.Context(), g.servers[0].ClientAddr(), protocol.PathNodeSet, q, &pb.NodeSetAnswer{}) == nil {
				allowed.Add(1)
			}
		})
	}
	asking.Wait()
	if allowed.Load() != 1 {
		t.Errorf("%d nodes are in maintenance", allowed.Load())
	}
}

func TestAnAnnouncedStopHoldsBackOtherVotersUnderEveryLeader(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	var announced []*atomic.Bool
	g := startGroup(t, 3, func(cfg *metaserver.Config) {
		announced = append(announced, new(atomic.Bool))
		cfg.IsStopping = announced[len(announced)-1].Load
	})
	ask := func(i int) *pb.NodeStopAnswer {
		return g.askToStop(&pb.NodeStopRequest{Members: []string{g.servers[i].ID()}})
	}
	for first := range g.servers {
		announced[first].Store(true)
		second := (first + 1) % len(g.servers)
		for _, leader := range g.servers {
			wait.Until(t, "the next leader allows the first stop", func() bool {
				if g.leader() != leader {
					_ = g.callLeader(protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: leader.ID()}, &pb.MemberTransferAnswer{})
					return false
				}
				return ask(first).MayStop
			})
			if ans := ask(second); ans.MayStop || ans.AlwaysNeeded {
				t.Fatalf("server %d may stop beside server %d: %v", second, first, ans)
			}
		}
		announced[first].Store(false)
	}

	// The leader has had no time to notice this.
	leader := slices.Index(g.servers, g.leader())
	g.stop((leader + 1) % len(g.servers))
	if ans := ask(leader); ans.MayStop || ans.AlwaysNeeded || !strings.Contains(ans.Why, "no quorum") {
		t.Errorf("after another voter has ended: %v", ans)
	}
}
