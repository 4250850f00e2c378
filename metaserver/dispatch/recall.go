package dispatch

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// recallSilences fills the sight of a new leader with the nodes that the log knows to be down. They stay unreachable until
// they respond, and their silence goes on from where the former leader has measured it.
func (d *Dispatcher) recallSilences(ctx context.Context, s *sight) error {
	return d.readState(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		nodes, err := state.Nodes(r)
		s.seen = map[protocol.NodeID]*seen{}
		for i, n := range nodes {
			if n.GetState() != pb.NodeState_NODE_STATE_DOWN {
				continue
			}
			// The time is that of another machine's clock. From now on, the monotonic clock counts.
			now, downFor := d.cfg.Now(), time.Duration(0)
			if ms := n.GetStateSinceUnixMs(); ms > 0 {
				downFor = max(0, now.Sub(time.UnixMilli(ms)))
			}
			since := now.Add(-downFor).Add(-health.DownAfter(cluster.GetSettings()))
			broken := links.Row{}.Record(pb.Link_OTHER).Record(pb.Link_OTHER)
			s.seen[protocol.NodeID(i+1)] = &seen{Sighting: Sighting{Since: since, IsRecalled: true}, link: broken}
		}
		return err
	})
}

// Observed returns a node's health as the leader knows it. On any other server, the node counts as reachable.
func (d *Dispatcher) Observed(node protocol.NodeID) Sighting {
	if l := d.leading.Load(); l != nil {
		return l.sight.sightingOf(node)
	}
	var s sight
	if _, term := d.cfg.Log.LeadershipAge(); term != 0 { // It serves requests a moment before Run begins.
		_ = d.recallSilences(context.Background(), &s) // The request fails by its own read.
	}
	return s.sightingOf(node)
}

// observed is Observed for one leadership. If l is nil, the node counts as reachable.
func (l *leading) observed(node protocol.NodeID) Sighting {
	if l == nil {
		return Sighting{Reachable: true}
	}
	return l.sight.sightingOf(node)
}

// sightings holds the health of all nodes at one moment.
type sightings map[protocol.NodeID]Sighting

func (s sightings) of(node protocol.NodeID) Sighting {
	if seen, ok := s[node]; ok {
		return seen
	}
	return Sighting{Reachable: true}
}

// listSightings is observed for all nodes at once.
func (l *leading) listSightings() sightings {
	if l == nil {
		return nil
	}
	l.sight.mu.Lock()
	defer l.sight.mu.Unlock()
	all := make(sightings, len(l.sight.seen))
	for node, at := range l.sight.seen {
		all[node] = at.Sighting
	}
	return all
}
