package metaserver

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
)

// namesEvery is the interval at which a metaserver looks for new host names in the metadata.
const namesEvery = 10 * time.Second

// rememberNames resolves the names of all servers, until ctx ends. A follower calls no blockserver, but it must know
// their addresses if it becomes the leader while DNS is away.
func (s *Server) rememberNames(ctx context.Context) {
	for sleep.For(ctx, namesEvery) {
		nodes, _ := readStale(s.replica, state.Nodes)
		for _, n := range nodes {
			if state.IsMember(n) {
				resolve.Remember(ctx, n.GetAddress())
			}
		}
		members, _ := s.memberRows(ctx)
		for _, m := range members {
			resolve.Remember(ctx, m.GetClientAddress())
			resolve.Remember(ctx, m.GetAdminAddress())
		}
	}
}
