// Package stopping decides whether servers may stop now. `ashlar node may-stop`, maintenance, MinIO's health check,
// --stop-wait and `ashlar service` all get their answer from [Decide], on the leader.
//
// Invariants, by name:
//   - Announce, then ask: a server says in its status that it is about to stop, or a node enters maintenance, before the
//     question that counts. The leader then asks every other server. So of two that try at once, at least one sees the
//     other, whoever leads.
//   - Load is no obstacle: while clients write, some new blocks always lack their last copy. They count only if that copy
//     does not arrive ([ListLacking]).
//   - Readable is enough: a stop needs every block to stay readable, and writes to go on. Only a removal needs a write
//     quorum of copies on the other nodes. A second stop is refused while the first server is away.
//   - No endless wait: a no says whether waiting can change it.
package stopping

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// RepairClasses has the bits of the classes of background work that add copies and shards.
const RepairClasses = 1<<state.ClassRedundancy | 1<<state.ClassRebuild

// Facts are what the leader knows about one question.
type Facts struct {
	// Stop has the servers in question, and what the cluster would lack without them.
	Stop    survival.Stop
	Cluster *record.Cluster
	// Nodes has the removed ones too.
	Nodes []Node
	// LeavingVoter is the address of another voter that is about to stop, or "".
	LeavingVoter string
	// AtRisk is pb.ClusterStatus.AtRiskBlocks.
	AtRisk uint64
	// Lacking comes from ListLacking. HaveArrived means that all that lacked a moment ago has been written since.
	Lacking     Lacking
	HaveArrived bool
	// RepairLacksSpace means that copies or shards wait for free space.
	RepairLacksSpace bool
}

// Node is a blockserver.
type Node struct {
	*record.Node
	ID uint32
	// IsSilent means that it does not respond. IsNoticed means that the leader's pings have shown that too, so that
	// Facts.AtRisk counts its blocks.
	IsSilent, IsNoticed bool
	IsLeaving, IsFull   bool
}

// Obstacle is the kind of a reason against a stop.
type Obstacle int

// The obstacles.
const (
	// None: the servers may stop.
	None Obstacle = iota
	// OtherStop: another server stops first.
	OtherStop
	// Fault: a server, a link or a repair is missing.
	Fault
	// LastCopies: blocks lack copies, which clients may still be writing.
	LastCopies
	// Shape: the cluster is too small, or keeps too few copies.
	Shape
)

// Verdict is the answer to one question.
type Verdict struct {
	Obstacle Obstacle
	Why      string
	// IsAlwaysNeeded means that waiting does not help. A restart that an operator has asked for then goes on.
	IsAlwaysNeeded bool
	// LosesReads means that the reason is data that cannot be read without the servers. Nodes is how many they have.
	LosesReads bool
	Nodes      int
}

// IsFinal reports whether the answer stays no until the cluster or a bucket is changed. IsAlwaysNeeded also covers a
// server that does not work, whose restart need not wait for the faults of others.
func (v Verdict) IsFinal() bool {
	return v.IsAlwaysNeeded && (v.Obstacle == Shape || v.Obstacle == LastCopies)
}

// Decide says whether the servers may stop.
func Decide(f Facts) Verdict {
	obstacle, why := f.findObstacle()
	if obstacle == None {
		return Verdict{}
	}
	// The restart may be what brings space, or a silent node back.
	nodesAreGone := !slices.ContainsFunc(f.Nodes, f.isOwnAndServes)
	isLasting := nodesAreGone && !f.Stop.HasVoter
	if obstacle == LastCopies {
		stuck := f.explainStuckRepair()
		why, isLasting = why+stuck, nodesAreGone || stuck != ""
	}
	isShortOfCopies := obstacle == Shape && (f.Stop.Why == "" || f.Stop.LosesReads)
	return Verdict{
		Obstacle: obstacle, Why: why, IsAlwaysNeeded: isLasting || obstacle == Shape,
		LosesReads: obstacle == LastCopies || isShortOfCopies, Nodes: len(f.Stop.Nodes),
	}
}

// explainStuckRepair returns a clause on why the lacking copies and shards will not come, or "".
func (f Facts) explainStuckRepair() string {
	targets := slices.DeleteFunc(f.listOthers(), func(n Node) bool {
		hasReturned := n.GetState() == pb.NodeState_NODE_STATE_DOWN && !n.IsSilent
		isUp := n.GetState() == pb.NodeState_NODE_STATE_UP || hasReturned
		return n.IsFull || !isUp
	})
	lacksTarget := func(holders []uint32) bool {
		return !slices.ContainsFunc(targets, func(n Node) bool { return !slices.Contains(holders, n.ID) })
	}
	switch {
	case f.Cluster.GetSettings().GetPausedClasses()&RepairClasses != 0:
		return "; repairs are paused"
	case f.RepairLacksSpace, len(targets) == 0, slices.ContainsFunc(f.Lacking.Holders, lacksTarget):
		return "; the repair needs another node with free space"
	}
	return ""
}

// isOwnAndServes ignores IsSilent, because a busy node may miss one request.
func (f Facts) isOwnAndServes(n Node) bool {
	return f.isOwn(n) && !n.IsNoticed && n.GetState() != pb.NodeState_NODE_STATE_MAINTENANCE
}

func (f Facts) isOwn(n Node) bool { return slices.Contains(f.Stop.Nodes, n.ID) }

// findObstacle looks for the lasting ones last, because a restart does not wait for them.
func (f Facts) findObstacle() (Obstacle, string) {
	if why := f.findOtherStop(); why != "" {
		return OtherStop, why
	}
	if f.Stop.Why != "" && !f.Stop.IsAlways {
		return Fault, f.Stop.Why
	}
	if why := f.findUnreliableCopies(); why != "" {
		return Fault, why
	}
	switch lacking := len(f.Lacking.Work.GetRows()); {
	case f.Lacking.Work.GetMore():
		return LastCopies, "so many blocks lack copies that the leader cannot tell whether they need these nodes"
	case lacking > 0 && !f.HaveArrived:
		return LastCopies, fmt.Sprintf("without it, blocks or stripes that wait for repair cannot be read (%d)", lacking)
	case f.Stop.Why != "":
		return Shape, f.Stop.Why
	}
	if why := f.findOnlyCopies(); why != "" {
		return Shape, why
	}
	return None, ""
}

func (f Facts) findOtherStop() string {
	if f.Stop.HasVoter && f.LeavingVoter != "" {
		return "the metaserver at " + f.LeavingVoter + " is about to stop"
	}
	for _, n := range f.listOthers() {
		switch {
		case n.GetState() == pb.NodeState_NODE_STATE_MAINTENANCE:
			return fmt.Sprintf("node %d is in maintenance already", n.ID)
		case n.IsLeaving:
			return fmt.Sprintf("node %d is about to stop", n.ID)
		}
	}
	return ""
}

// listOthers returns the nodes that would have to stand in. A metaserver needs none.
func (f Facts) listOthers() []Node {
	if len(f.Stop.Nodes) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Nodes), f.isOwn)
}

// findUnreliableCopies says why the copies that the log counts on other nodes may not be readable.
func (f Facts) findUnreliableCopies() string {
	if len(f.Stop.Nodes) > 0 && f.Cluster.GetIndexed() != nil {
		return "a change of the quorum is still being applied; try again"
	}
	for _, n := range f.listOthers() {
		isRebuilt := n.IsNoticed && f.AtRisk == 0
		switch {
		case !state.IsMember(n.Node):
			if !n.GetCleaned() {
				return fmt.Sprintf("records still mention node %d, which was removed; try again", n.ID)
			}
		case n.IsSilent:
			if n.GetCopies() > 0 && !isRebuilt {
				return fmt.Sprintf("node %d does not respond, and its copies are not rebuilt yet", n.ID)
			}
		case n.GetInventoryDue() != nil:
			return fmt.Sprintf("the inventory of node %d is outstanding, so its copies cannot be relied on yet", n.ID)
		}
	}
	return ""
}

// findOnlyCopies describes the data that needs one of the nodes in question, and waits for no repair. The log does not
// count single copies by node, so any node with critical blocks may have them.
func (f Facts) findOnlyCopies() string {
	var singles, shards uint64
	if byCopies := f.Cluster.GetCounters().GetReferencedByCopies(); len(byCopies) > 1 {
		singles = byCopies[1]
	}
	for _, n := range f.Nodes {
		if !f.isOwn(n) {
			continue
		}
		if singles > f.Lacking.SingleCopies && n.GetCriticalBlocks() > 0 {
			return fmt.Sprintf("some blocks have only one copy, and those on node %d cannot be read without it", n.ID)
		}
		byStrength := n.GetStripesByStrength()
		for _, stripes := range byStrength[:min(len(byStrength), 2)] {
			shards += stripes
		}
		if shards > f.Lacking.Shards {
			return fmt.Sprintf("some stripes have no shard to spare, and cannot be read without node %d", n.ID)
		}
	}
	return ""
}
