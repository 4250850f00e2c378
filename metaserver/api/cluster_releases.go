package api

import (
	"context"
	"fmt"
	"sync"

	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// listReleases groups the reachable servers by release. Unlike the clock readings, the result is not cached, because an
// operator asks right after each restart.
func (a *API) listReleases(ctx context.Context, status *pb.ClusterStatus) map[string][]string {
	if a.cfg.Release == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	told := make([]*string, len(status.GetMembers()))
	var asking sync.WaitGroup
	for i, m := range status.GetMembers() {
		switch {
		case m.GetId() == a.cfg.Self:
			told[i] = new(release.Name())
		case !m.GetSilent() && m.GetClientAddress() != "":
			asking.Go(func() {
				if name, err := a.cfg.Release(ctx, m.GetClientAddress()); err == nil {
					told[i] = &name
				}
			})
		}
	}
	asking.Wait()
	servers := map[string][]string{}
	for i, m := range status.GetMembers() {
		if name := told[i]; name != nil {
			servers[*name] = append(servers[*name], metaserverName(m))
		}
	}
	for _, n := range status.GetNodes() {
		if seen := a.cfg.Observed(protocol.NodeID(n.GetNode())); seen.Known && seen.Reachable && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			servers[seen.Release] = append(servers[seen.Release], fmt.Sprintf("blockserver %d (%s)", n.GetNode(), n.GetAddress()))
		}
	}
	return servers
}
