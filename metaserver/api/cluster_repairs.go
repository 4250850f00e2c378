package api

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/protocol/pb"
)

// collectRepairs asks the reachable metaservers what they have repaired in their folders. The keys are their ids.
func (a *API) collectRepairs(ctx context.Context, members []*pb.MetaMember) map[string][]*pb.MetadataRepair {
	if a.cfg.Repairs == nil || !isOperator(ctx) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	all := map[string][]*pb.MetadataRepair{}
	for _, m := range members {
		if m.GetSilent() || m.GetClientAddress() == "" {
			continue
		}
		asking.Go(func() {
			repairs := a.cfg.Repairs(ctx, m.GetId(), m.GetClientAddress())
			mu.Lock()
			defer mu.Unlock()
			all[m.GetId()] = repairs
		})
	}
	asking.Wait()
	return all
}
