package admin

import (
	"context"
	"strconv"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// targetGroup is the form of Prometheus's HTTP service discovery.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// listTargets lists the metrics pages of all members, also of those that do not respond. It needs no quorum, because
// monitoring matters most without one.
func (s *server) listTargets(ctx context.Context, _ struct{}) ([]targetGroup, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	members, err := state.MetaMembers(v)
	if err != nil {
		return nil, err
	}
	nodes, err := state.Nodes(v)
	if err != nil {
		return nil, err
	}
	groups := []targetGroup{}
	for _, m := range members {
		groups = append(groups, targetGroup{[]string{m.GetAdminAddress()}, map[string]string{"ashlar_role": "metaserver"}})
	}
	for i, n := range nodes {
		if state.IsMember(n) {
			labels := map[string]string{"ashlar_role": "blockserver", "ashlar_node": strconv.Itoa(i + 1), "ashlar_zone": n.GetZone()}
			groups = append(groups, targetGroup{[]string{n.GetAddress()}, labels})
		}
	}
	return groups, nil
}
