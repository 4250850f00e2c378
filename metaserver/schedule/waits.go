package schedule

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxWaitScan bounds the work queue items that ExplainNode reads.
const maxWaitScan = 256

// ExplainNode describes what the drain, rebuild or removal of a node waits for. It names only one reason. It returns ""
// if the work proceeds or there is none.
func ExplainNode(r state.Reader, obs Observation, node protocol.NodeID) (string, error) {
	pic, err := readPlanningState(r)
	if err != nil {
		return "", err
	}
	return explainNode(pic, obs, node)
}

// ExplainNodes sets WaitsFor as ExplainNode does. It reads the rows of all nodes only once.
func ExplainNodes(r state.Reader, obs Observation, nodes []*pb.NodeInfo) error {
	pic, err := readPlanningState(r)
	for i := 0; err == nil && i < len(nodes); i++ {
		nodes[i].WaitsFor, err = explainNode(pic, obs, protocol.NodeID(nodes[i].GetNode().GetNode()))
	}
	return err
}

func explainNode(pic planningState, obs Observation, node protocol.NodeID) (string, error) {
	n := pic.node(uint32(node))
	switch {
	case n == nil || !state.IsMember(n) && n.Cleaned:
		return "", nil
	case !state.IsMember(n):
		return "the node to be cleared from the block records", nil
	case n.State != pb.NodeState_NODE_STATE_DRAINING && !n.Away:
		return "", nil
	}
	obs.Limits = obs.Limits.withDefaults()
	p := &planner{planningState: pic, obs: obs}
	p.openBatches()
	switch {
	case n.State == pb.NodeState_NODE_STATE_DRAINING && n.Copies > 0:
		return p.whyMovesWait(uint32(node))
	case n.State == pb.NodeState_NODE_STATE_DRAINING && n.OwedDeletes > 0:
		return p.whyNoDelete(uint32(node)), nil
	case n.Away:
		return p.whyMovesWait(0)
	}
	return "", nil
}

// whyMovesWait says why the queued moves of blocks with a copy on the node are waiting. Node 0 means all queued moves.
func (p *planner) whyMovesWait(node uint32) (string, error) {
	if p.isPaused(state.ClassMove) {
		return "rebalancing (the class move) is paused", nil
	}
	marked, why, err := p.findBlockedMove(node)
	if err != nil || marked {
		return why, err
	}
	number, s, err := state.RunningSweep(p.r)
	switch widest := p.widestCode(); {
	case err != nil:
		return "", err
	case s != nil && !s.Walked:
		return fmt.Sprintf("sweep %d, which has looked at %d of %d blocks", number, s.BlocksSeen, s.BlocksTotal), nil
	case node == 0 || s != nil:
		return "", nil
	case int(state.HighestRedundancy(p.cluster)) > p.placing.CountPlaceable():
		return fmt.Sprintf("more nodes: some blocks are to have %d copies, and %d nodes are left to hold them",
			state.HighestRedundancy(p.cluster), p.placing.CountPlaceable()), nil
	case widest.Pieces() > p.placing.CountPlaceable():
		return p.whyLayoutDoesNotFit(widest), nil
	case p.cluster.GetCounters().GetUnreferencedBlocks() > 0:
		return p.whyGarbageStays()
	}
	return "a sweep, and none runs: balancing the layout starts one", nil
}

// whyGarbageStays explains the last part of a drain: unreferenced blocks are deleted, not moved.
func (p *planner) whyGarbageStays() (string, error) {
	if p.isPaused(state.ClassCondemn) {
		return "garbage collection, which is paused; `ashlar gc resume` continues it, but after a restore, that deletes the blocks which only a newer backup names", nil
	}
	next, err := state.ListDueWork(p.r, state.ClassCondemn, 0, math.MaxInt64, state.Place{}, 1)
	grace := time.Duration(min(p.cluster.GetSettings().GetGraceMs(), protocol.MaxGraceMs)) * time.Millisecond
	why := "garbage collection: unreferenced blocks stay for a grace period of " + text.Duration(grace)
	if len(next) > 0 && p.mustWait(next[0]) {
		// Round up to whole minutes, because a waiting CLI command prints a line whenever this text changes.
		why += fmt.Sprintf(" (the next is due within %s)", text.Count(uint64((p.timeUntilDue(next[0])-1)/60_000+1), "minute"))
	}
	if p.cluster.GetBackupPin() != nil && p.obs.MakesBackups {
		why += ", and until the next backup of the metadata"
	}
	return why + "; `ashlar gc run` deletes them now", err
}

// widestCode returns the erasure code with the most shards among those that existing stripes use, or 0.
func (p *planningState) widestCode() (widest protocol.Code) {
	for _, use := range p.cluster.GetCodes() {
		if code := protocol.Code(use.Code); use.Stripes > 0 && code.Pieces() > widest.Pieces() {
			widest = code
		}
	}
	return widest
}

// findBlockedMove looks for a block that is queued for rebalancing but cannot move now, and says why. marked reports
// whether it found any queued block.
func (p *planner) findBlockedMove(node uint32) (marked bool, why string, err error) {
	seen := 0
	var failed error
	err = state.ScanWork(p.r, state.ClassMove, func(w state.DueWork) bool {
		var b *record.Block
		if b, _, failed = state.BlockRow(p.r, w.Hash); failed != nil {
			return false
		}
		if node == 0 || copyOn(b, node) != nil {
			marked = true
			why = p.whyMoveBlocked(w, b)
		}
		seen++
		return why == "" && seen < maxWaitScan
	})
	if err == nil {
		err = cmp.Or(failed, p.failed)
	}
	return marked, why, err
}

// whyMoveBlocked says what a block that is queued for rebalancing waits for, or returns "" if it can move.
func (p *planner) whyMoveBlocked(w state.DueWork, b *record.Block) string {
	s := p.standingOf(w.Hash, b)
	suspect, untrusted := p.findSuspectTarget(b, &s)
	switch {
	case s.IsInPlace() || len(p.listSubstituted(w.Hash, b, &s)) > 0:
		return ""
	case p.mustWait(w):
		return fmt.Sprintf("block %s, which failed %d times, last with %s; the next try is in %s", w.Hash, w.Attempts, protocol.Kind(w.Cause), p.waitText(w))
	case len(s.Misplaced) > 0:
		if why := p.whyPiecesStay(b, s.Misplaced); why != "" {
			return fmt.Sprintf("block %s: %s", w.Hash, why)
		}
	case len(s.Lacking) > 0 && (p.whyNoSource(b) != "" || !p.anyTakesBlocks(s.Lacking) && p.findSubstitute(w.Hash, b, &s) == 0):
		return fmt.Sprintf("block %s: %s", w.Hash, p.whyTargetsLackCopies(b, &s).text)
	case len(s.Lacking) == 0 && untrusted:
		return fmt.Sprintf("the inventory of node %d", suspect)
	case len(s.Lacking) == 0:
		if why := p.whySurplusStays(w.Hash, b, &s); why != "" {
			return fmt.Sprintf("block %s: %s", w.Hash, why)
		}
	}
	return ""
}
