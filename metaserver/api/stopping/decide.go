// Package stopping decides whether servers may stop now. `ashlar node may-stop`, maintenance, MinIO's health check,
// --stop-wait and `ashlar service` all get their answer from [Decide], on the leader.
//
// Invariants, by name:
//   - Announce, then ask: a server says in its status that it is about to stop, or a node enters maintenance, before the
//     question that counts. The leader then asks every other server. So of two that try at once, at least one sees the
//     other, whoever leads.
//   - Load is no obstacle: while clients write, some new blocks always lack their last copy. They count only if that copy
//     does not arrive ([ListLacking]).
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
		isLasting = nodesAreGone || !f.hasRepairTargets()
	}
	return Verdict{Obstacle: obstacle, Why: why, IsAlwaysNeeded: isLasting || obstacle == Shape}
}

// hasRepairTargets reports whether enough other nodes have free space to take a write quorum of copies.
func (f Facts) hasRepairTargets() bool {
	targets := slices.DeleteFunc(f.listOthers(), func(n Node) bool { return n.IsFull || n.GetState() != pb.NodeState_NODE_STATE_UP })
	return len(targets) >= int(f.Cluster.GetSettings().GetQuorum())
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
	why, critical := f.describeCritical()
	switch {
	case f.Lacking.Work.GetMore(), f.Lacking.Copies > 0 && !f.HaveArrived:
		return LastCopies, why
	case f.Stop.Why != "":
		return Shape, f.Stop.Why
	case critical > f.Lacking.Copies:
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

// describeCritical counts the copies and shards on the nodes in question that their blocks and stripes cannot spare. It
// describes those of the node that has most.
func (f Facts) describeCritical() (why string, count uint64) {
	why = "so many blocks lack copies that the leader cannot tell whether they need these nodes; wait for their repair"
	quorum, most := f.Cluster.GetSettings().GetQuorum(), uint64(0)
	for _, n := range f.Nodes {
		if !f.isOwn(n) {
			continue
		}
		blocks, stripes := n.GetCriticalBlocks(), state.CriticalStripes(f.Cluster, n.Node)
		count += blocks + stripes
		if blocks+stripes <= most {
			continue
		}
		most = blocks + stripes
		why = fmt.Sprintf("%d stripes would be worth fewer copies than the write quorum (%d) without node %d", stripes, quorum, n.ID)
		if blocks > 0 {
			why = fmt.Sprintf("%d referenced blocks would keep fewer copies than the write quorum (%d, or the replication factor of their buckets where that is less) without node %d",
				blocks, quorum, n.ID)
		}
	}
	return why, count
}
