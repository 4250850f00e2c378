package api

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/protocol/pb"
)

// addSharedDisks asks the metaservers of `ashlar server` for the nodes on their disks, if q wants that.
func (a *API) addSharedDisks(ctx context.Context, q *pb.MemberListRequest, members []*pb.MetaMember) {
	if !q.GetWithDisks() || a.cfg.SharedDisk == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, m := range members {
		mayBeAsked := q.GetLevel() != pb.Level_LEVEL_STALE && m.GetMachine() != "" && !m.GetSilent()
		if m.GetId() == a.cfg.Self || mayBeAsked {
			asking.Go(func() { m.Disk = a.cfg.SharedDisk(ctx, m.GetId(), m.GetClientAddress()) })
		}
	}
	asking.Wait()
}
