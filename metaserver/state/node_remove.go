package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// removeNode ends a node's membership permanently (reclamation.md, Remove). From this entry
// on, everything ignores the node. CleanNode (node_clean.go) later removes its
// mentions from the block records. If the layout named the node, a new layout is computed.
// The removal is refused while a referenced block would keep fewer than Q trusted copies (Q
// is the write quorum), and while a running node is needed (guardRunningNode), unless the
// operator accepts the loss.
func (a *applier) removeNode(q *record.RemoveNode) *record.Result {
	n := a.node(q.Node)
	if n == nil {
		return a.refuse(protocol.NotFound, "no node has number %d", q.Node)
	}
	if !IsMember(n) {
		return a.success()
	}
	if !q.AcceptLoss && a.m.enforces(RemoveGuard) {
		if err := a.guardNeededNode(q); err != nil {
			return a.refuseWith(err)
		}
	}
	if err := a.guardLockedRemoval(q); err != nil {
		return a.refuseWith(err)
	}
	if err := a.revokeWithNode(q); err != nil {
		return a.refuseWith(err)
	}
	site := site{state: n.State}
	n.InventoryDue, n.OnlyLostDisks, n.CleanCursor, n.Cleaned = nil, false, nil, false
	a.storeNodeState(q.Node, pb.NodeState_NODE_STATE_REMOVED, false)
	a.cluster.Suspects = suspects(a.m.nodes)
	a.takeVersion()
	a.addAuditRow(&pb.AuditRow{
		Kind: pb.AuditKind_AUDIT_KIND_REMOVE_NODE, Nodes: []uint32{q.Node}, AcceptLoss: q.AcceptLoss, CriticalBlocks: n.CriticalBlocks,
	})
	if site.isPlaceable() {
		a.followNodes(func(previous uint32) {
			a.recomputeLayout(LayoutRemoved, q.Node, previous)
			a.startSweep(SweepAway, q.Node)
		})
	}
	return a.success()
}

// guardNeededNode refuses to remove a node that the cluster still needs. An operator can override these checks by
// accepting data loss.
func (a *applier) guardNeededNode(q *record.RemoveNode) error {
	if a.level() >= 2 && (q.Answers || q.IfIncarnation != 0 && q.IfIncarnation != a.node(q.Node).Incarnation) {
		if err := guardRunningNode(a.cluster, a.m.nodes, q.Node); err != nil {
			return err
		}
	}
	if !a.m.enforces(RemoveCountsStripes) {
		n := a.node(q.Node)
		counts := n.StripesByStrength
		n.StripesByStrength = nil
		defer func() { n.StripesByStrength = counts }()
	}
	return guardRemoval(a, a.cluster, a.m.nodes, q.Node, q.ReliesOn)
}

// guardRemoval refuses to remove a node if a referenced block needs the node's copy. It looks only at the node's count
// of critical blocks: those with at most a write quorum of recorded copies, one of them on this node. That count is
// reliable only if no other node is suspect and no block record still lists a removed node, so it checks that first.
// The count is an upper bound on the blocks that would lose their last copy. FindCriticalBlocks lists these blocks, but
// has to read all records. reliesOn is as in record.RemoveNode.
func guardRemoval(r Reader, cluster *record.Cluster, nodes []*record.Node, id uint32, reliesOn []uint32) error {
	if err := guardTrustedCopies(cluster, nodes, id, reliesOn); err != nil {
		return err
	}
	err := guardCritical(cluster, nodes[id-1], id)
	if err == nil {
		return guardSurplusCopies(r, nodes[id-1], id, cluster.Settings.GetQuorum())
	}
	if quorum := settingsWithout(cluster, nodes, id).Quorum; quorum < cluster.Settings.Quorum {
		return cmp.Or(guardLowerQuorum(cluster, nodes, id, quorum), guardSurplusCopies(r, nodes[id-1], id, quorum))
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"%s; drain it first if it responds, wait for its blocks to be re-replicated if it does not, or accept the loss", protocol.AsError(err).Detail)
}

// guardLowerQuorum is the last check of guardRemoval when removing the node lowers an automatic write quorum, as when
// one of two disks has died. The counts of critical blocks still reflect the higher quorum. But no block needs the node
// if every block has more copies than the lower quorum, and the other nodes are up.
func guardLowerQuorum(cluster *record.Cluster, nodes []*record.Node, id, quorum uint32) error {
	for i, other := range nodes {
		if uint32(i+1) != id && IsMember(other) && other.Copies > 0 && other.State != pb.NodeState_NODE_STATE_UP {
			return protocol.Errorf(protocol.PreconditionFailed,
				"without node %d, blocks may have their only copy on node %d, which is %s; wait until that one is up, or accept the loss",
				id, i+1, NodeStateName(other.State))
		}
	}
	few := uint64(0)
	for _, count := range cluster.Counters.ReferencedByCopies[1 : quorum+1] {
		few += count
	}
	if few > 0 {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%d referenced blocks have only one copy, which may be on node %d; after `ashlar cluster set --quorum %d`, `ashlar node may-stop %d` lists those that are",
			few, id, quorum, id)
	}
	return guardWeakStripes(nodes[id-1], id, quorum)
}

// guardRunningNode refuses to remove a reachable node if it holds copies, or if fewer nodes than the replication factor
// would remain. The operator may have given the wrong node number. Or the node may hold the only readable copies while
// other nodes are unreachable, which the counts in the log do not show. Unreachable nodes are exempt, because their
// copies cannot be moved.
func guardRunningNode(cluster *record.Cluster, nodes []*record.Node, id uint32) error {
	n, sites := nodes[id-1], sitesOf(nodes)
	placed := sites[id-1].isPlaceable()
	sites[id-1].state = pb.NodeState_NODE_STATE_REMOVED
	left := countNodesLeft(sites, nodes)
	after := withSettings(cluster, settingsFor(cluster.Settings, sites))
	tooFew := placed && left < int(HighestRedundancy(after))
	if n.Copies == 0 && !tooFew {
		return nil
	}
	facts := fmt.Sprintf("node %d responds", id)
	if n.Copies > 0 {
		facts += fmt.Sprintf(" and holds %d copies", n.Copies)
	}
	if err := guardCritical(cluster, n, id); err != nil {
		facts += ", and " + protocol.AsError(err).Detail
	}
	next := fmt.Sprintf("`ashlar node drain %d --wait` moves them first", id)
	if tooFew {
		next = fmt.Sprintf("%s, then `ashlar node drain %d --wait`", protocol.AsError(tooFewNodesError(after, left)).Detail, id)
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%s: %s; --accept-loss removes it all the same", facts, next)
}

// guardCritical returns an error if a block needs this node's copy.
func guardCritical(cluster *record.Cluster, n *record.Node, id uint32) error {
	if n.CriticalBlocks > 0 {
		return protocol.Errorf(protocol.PreconditionFailed,
			"%d referenced blocks would keep fewer copies than the write quorum (%d, or the replication factor of their buckets where that is less) without node %d",
			n.CriticalBlocks, cluster.Settings.GetQuorum(), id)
	}
	return guardWeakStripes(n, id, cluster.Settings.GetQuorum())
}

// guardTrustedCopies returns an error while the recorded copies on other nodes may be unreliable. If reliesOn lists
// nodes, only those must have completed the check of their file lists (inventory).
func guardTrustedCopies(cluster *record.Cluster, nodes []*record.Node, id uint32, reliesOn []uint32) error {
	if cluster.Indexed != nil {
		return protocol.Errorf(protocol.Unavailable, "a change of the quorum is still being applied; try again")
	}
	for _, other := range reliesOn {
		if other == id || !IsMember(findNode(nodes, other)) {
			return protocol.Errorf(protocol.Unavailable, "the removal relies on the copies of node %d, which does not stay in the cluster; try again", other)
		}
	}
	for i, other := range nodes {
		switch {
		case uint32(i+1) == id:
		case IsMember(other) && other.InventoryDue != nil && (len(reliesOn) == 0 || slices.Contains(reliesOn, uint32(i+1))):
			return protocol.Errorf(protocol.Unavailable, "the inventory of node %d is outstanding, so its copies cannot be relied on yet", i+1)
		case !IsMember(other) && !other.Cleaned:
			return protocol.Errorf(protocol.Unavailable, "records still mention node %d, which was removed; try again", i+1)
		}
	}
	return nil
}
