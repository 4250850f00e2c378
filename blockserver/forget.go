package blockserver

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// forgetDisk serves POST /v1/disk/forget. An operator says that a missing or failed disk will not return.
// From then on the node reports the blocks that were only on that disk as absent. Unless the
// operator accepts the loss, the leader must first confirm that every block can still be read.
func (s *Server) forgetDisk(ctx context.Context, q *pb.ForgetDiskRequest) error {
	id, err := protocol.IDFromBytes(q.GetDisk())
	if err != nil {
		return err
	}
	missing := slices.ContainsFunc(s.store.MissingDisks(), func(m store.MissingDisk) bool { return m.ID == id })
	mustClose := s.cfg.folders != nil && s.isRetired(id)
	switch {
	case !missing && !mustClose: // the store says why it refuses
	case q.GetAcceptLoss():
		err = s.checkLockedLoss(ctx, id)
	default:
		err = s.checkLastCopies(ctx, id)
	}
	if err != nil {
		return err
	}
	if mustClose {
		s.cfg.folders.RequestClose(id)
		return protocol.Errorf(protocol.Unavailable, "the node closes the failed disk %s first; try again in a moment", id)
	}
	err = s.store.ForgetDisk(id)
	if err == nil && s.cfg.folders != nil {
		s.cfg.folders.NoteForgotten(s.store, id)
	}
	return err
}

// ForgetDisk is POST /v1/disk/forget for an operator on the node's own machine. After Unavailable, the caller tries again.
func (s *Server) ForgetDisk(ctx context.Context, q *pb.ForgetDiskRequest) error {
	return s.runMeasured("forget", func() error { return s.forgetDisk(ctx, q) })
}

// isRetired reports whether the disk has failed, and the node goes on with others.
func (s *Server) isRetired(disk protocol.ID) bool {
	return slices.ContainsFunc(s.store.Disks(), func(d store.DiskState) bool { return d.ID == disk && d.Retired })
}

// checkLastCopies returns PreconditionFailed while some block cannot be read, because the
// missing disk may hold its last copy. It returns Unavailable if the metaservers do not
// know whether there is such a block.
func (s *Server) checkLastCopies(ctx context.Context, disk protocol.ID) error {
	m, err := s.requireRegistration()
	if err != nil {
		return err
	}
	status := &pb.ClusterStatus{}
	if err := s.askLeader(ctx, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, status); err != nil {
		return protocol.Errorf(protocol.Unavailable,
			"the metaservers cannot be asked whether disk %s holds the last copy of a block (%w); --accept-loss forgets it anyway", disk, err)
	}
	if !s.isLossCounted(m, status) {
		return protocol.Errorf(protocol.Unavailable, "the metaservers have not noticed yet that disk %s is missing; try again in a moment", disk)
	}
	return CheckUnreadable(status, disk)
}

// CheckUnreadable returns PreconditionFailed if, by the leader's status, some block cannot be
// read, because a missing disk may hold its last copy. It returns Unavailable if the leader
// does not know yet which nodes respond, or whether a suspect node still has its copies.
func CheckUnreadable(status *pb.ClusterStatus, disk protocol.ID) error {
	lost, facts := status.GetUnreadableBlocks(), verdict.Facts{HasLeader: true}
	if byCopies := status.GetCounters().GetReferencedByCopies(); len(byCopies) > 0 {
		lost = max(lost, byCopies[0]) // Only this count includes the lost blocks of the backups.
	}
	suspect := findUnconfirmedNode(status)
	switch {
	case !hasAskedNodes(status):
	case lost == 0 && suspect != nil:
		facts.Cost = &verdict.Cost{Unconfirmed: 1} // The status does not say how many blocks depend on that node.
	case status.GetAtRiskAtMost():
		facts.Cost = &verdict.Cost{Unconfirmed: lost}
	default:
		facts.Cost = &verdict.Cost{Unreachable: lost}
	}
	switch v := verdict.Judge(facts, verdict.Request{Purpose: verdict.ToGiveUp}); {
	case v.Action == verdict.Remove:
		return nil
	case v.Reason == verdict.Uncounted:
		return protocol.Errorf(protocol.Unavailable,
			"the metaservers do not know yet which nodes respond, so disk %s may hold the last copy of a block; try again in a moment", disk)
	case v.Reason == verdict.Unconfirmed && lost == 0:
		return protocol.Errorf(protocol.Unavailable,
			"disk %s may hold the last copy of a block, because the inventory of node %d has not confirmed its copies yet; "+
				"try again when `ashlar status` no longer shows that node as suspect; --accept-loss forgets the disk anyway", disk, suspect.GetNode())
	case v.Reason == verdict.Unconfirmed:
		return protocol.Errorf(protocol.PreconditionFailed,
			"up to %d blocks have no reachable copy, and they are still being counted; try again in a moment", lost)
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"%d blocks have no reachable copy, and disk %s may hold the last one: start the nodes and disks that still work first; --accept-loss forgets it anyway", lost, disk)
}

// findUnconfirmedNode returns a node whose suspect copies the status counts as readable, or nil. They may be gone, as
// after its own disk was forgotten. Those of a node that is silent or lacks a disk are not counted.
func findUnconfirmedNode(status *pb.ClusterStatus) *pb.BlockNode {
	for _, n := range status.GetNodes() {
		if n.GetSuspect() && n.GetReachable() && n.GetBadDisks() == 0 && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			return n
		}
	}
	return nil
}

// isLossCounted reports whether the leader has learned which disks the node's current incarnation is missing. Until
// then, the leader counts the copies on those disks as readable.
func (s *Server) isLossCounted(m *membership, status *pb.ClusterStatus) bool {
	lacking := len(s.store.MissingDisks())
	for _, d := range s.store.Disks() {
		if d.Retired {
			lacking++
		}
	}
	return slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool {
		return n.GetNode() == uint32(m.node) && n.GetIncarnation() == uint64(m.incarnation) && int(n.GetBadDisks()) >= lacking
	})
}

// hasAskedNodes reports whether the leader knows of every node whether it responds. Just after a
// change of leader it does not, and counts the copies on dead nodes as readable.
func hasAskedNodes(status *pb.ClusterStatus) bool {
	return !slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool {
		return n.GetReachable() && !n.GetAnswered() && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
	})
}
