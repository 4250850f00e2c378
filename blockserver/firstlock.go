package blockserver

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteFirstLock serves POST /v1/first-lock, which stores the metadata version at which the cluster first used S3 object
// lock. The node reports that version whenever it registers.
func (s *Server) noteFirstLock(ctx context.Context, q *pb.FirstLockRequest) (*pb.FirstLockAnswer, error) {
	m, err := s.requireRegistration()
	if err == nil {
		err = s.confirm(ctx, m, q.GetId())
	}
	if err != nil {
		return nil, err
	}
	first := pbversion.From(q.GetFirst())
	return &pb.FirstLockAnswer{}, s.store.SetFirstLock(ctx, first)
}

// firstLock returns the metadata version at which the cluster first used S3 object lock, or nil if it never has.
func (s *Server) firstLock() *pb.Version {
	if v := s.store.FirstLock(); !v.IsZero() {
		return pbversion.To(v)
	}
	return nil
}

// checkLockedLoss refuses to accept the loss of a last copy while the cluster has object lock, unless break-glass mode
// is active.
func (s *Server) checkLockedLoss(ctx context.Context, disk protocol.ID) error {
	if s.firstLock() == nil {
		return nil
	}
	status := &pb.ClusterStatus{}
	if err := s.askLeader(ctx, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, status); err != nil {
		return protocol.Errorf(protocol.Unavailable,
			"this cluster has had object lock, so only the metaservers can allow data loss, and they are unreachable: %w", err)
	}
	// Break-glass mode lasts one hour of cluster running time, after which the status omits it. Its wall-clock deadline
	// may pass earlier, as after a power cut, so that deadline is checked too.
	if locks := status.GetLocks(); locks.GetBuckets() == 0 && !locks.GetRestored() || time.Now().UnixMilli() < locks.GetLastResortUntilUnixMs() {
		return nil
	}
	err := s.checkLastCopies(ctx, disk)
	switch protocol.KindOf(err) {
	case protocol.Unavailable: // Its text would advise --accept-loss.
		return protocol.Errorf(protocol.Unavailable,
			"the metaservers do not know yet whether disk %s holds the last copy of a block, and object lock forbids accepting that risk; "+
				"try again when `ashlar status` shows no suspect node", disk)
	case protocol.PreconditionFailed:
		return protocol.Errorf(protocol.Locked,
			"disk %s may hold the last copy of some blocks, and object lock forbids accepting that loss. Start the nodes and disks that still work first; "+
				"otherwise `ashlar cluster last-resort` on the machine of a metaserver allows it (break-glass mode) for an hour", disk)
	}
	return err
}
