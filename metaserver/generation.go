package metaserver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A restore from a backup, or a recovery from a surviving metaserver, starts a later recovery generation without some
// of the old metaservers. If those come back, they may form a majority of the old Raft group. They must not serve,
// because the writes that they acknowledge would be lost. They learn about the later generation in three ways:
//
//   - From the recovered cluster's metaservers, if these use addresses of the old group. Then the old metaservers stop.
//   - From blockservers that have seen the later generation. Then the old metaservers serve only stale reads.
//   - From clients that have seen the later generation and send it with each request. The old metaservers refuse such a
//     request.

// generation returns this replica's recovery generation, which each restore or forced quorum raises; 0 if it has no
// state.
func (s *Server) generation() uint32 {
	return max(s.replica.Version().Generation, s.currentService().generation)
}

// failIfSuperseded stops this server if the cluster was recovered without it, and reports whether it stopped. A later
// recovery generation on other members is no proof, because this member may only lag behind. So it asks their leader
// whether it was removed.
func (s *Server) failIfSuperseded(ctx context.Context) (ended bool) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	own := s.generation()
	var leaders []string
	askAll(ctx, s.otherAdminAddresses(ctx), s.admin.Hello, func(_ string, h admin.Hello, err error) bool {
		later := err == nil && own > 0 && h.Generation > own && h.LeaderAdmin != ""
		if later && !slices.Contains(leaders, h.LeaderAdmin) {
			leaders = append(leaders, h.LeaderAdmin)
		}
		return later // others may be on a machine that is dead, and never respond
	})
	for _, leader := range leaders {
		if err := s.admin.Announce(ctx, leader, s.self()); protocol.KindOf(err) == protocol.Removed && ctx.Err() == nil {
			s.failAsRemoved()
			return true
		}
	}
	return false
}

const (
	// At startup, before serving clients, this server asks other servers whether the cluster was recovered without it.
	// successorTimeout bounds the wait for their responses.
	successorTimeout = time.Second
	// mostAsked bounds how many blockservers are asked for the highest recovery generation they have seen, and
	// enoughResponses is how many must respond. Few are needed, because every blockserver that has served a recovered
	// cluster knows its generation.
	mostAsked       = 64
	enoughResponses = 3
)

// failIfSupersededAtStart returns when this server may serve clients. If a majority of a Raft group that a restore has
// superseded starts together, it quickly elects a leader and could serve clients. So each member first asks whether the
// cluster was recovered without it.
func (s *Server) failIfSupersededAtStart(ctx context.Context) {
	first, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	met := make(chan uint32, 1)
	go func() { met <- s.askHighestGeneration(first) }()
	ended := s.failIfSuperseded(first)
	s.met.Store(min(<-met, protocol.MaxMetGeneration))
	if ended {
		<-ctx.Done()
	}
}

// whyBehind returns an error while a blockserver has seen a later generation than this metadata. This member may only
// lag behind, and catch up. If it does not, its leader records in the log that the metadata was rolled back
// (reportLaterGeneration), and from then on the log refuses requests. No write is accepted in the meantime, except the
// registration of a blockserver that has seen a later generation, which records the rollback.
func (s *Server) whyBehind(ctx context.Context, cmd *record.Command) error {
	met, own := s.met.Load(), s.generation()
	if met <= own || cmd.GetRegister().GetHighestSeen().GetGeneration() > own || s.rolledBack(ctx) {
		return nil
	}
	if leader := s.replica.Status().LeaderID; leader != "" && leader != s.ID() {
		return protocol.Errorf(protocol.NotLeader, "this metaserver is in generation %d, and a blockserver has seen generation %d", own, met)
	}
	return protocol.Errorf(protocol.Unavailable,
		"a blockserver has seen generation %d and this metadata is in generation %d: this metaserver lags behind, or the cluster has continued without it, and only stale reads are served. If the cluster was recovered into generation %d on purpose, use its new metaservers; if that was only a trial, end it, and start a generation above %d (ashlar cluster start-generation)",
		met, own, met, met)
}

// askHighestGeneration returns the highest recovery generation (raised by each restore) that blockservers have seen.
func (s *Server) askHighestGeneration(ctx context.Context) (highest uint32) {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return 0
	}
	nodes, err := state.Nodes(v)
	if err = errors.Join(err, v.Close()); err != nil {
		return 0
	}
	own, answers := s.generation(), 0
	places := addressesOf(nodes)
	askAll(ctx, places[:min(len(places), mostAsked)], s.askNode, func(_ string, st *pb.BlockserverStatus, err error) bool {
		if err != nil {
			return false
		}
		answers++
		highest = max(highest, st.GetHighestSeen().GetGeneration())
		return highest > own || answers >= enoughResponses
	})
	return highest
}

// addressesOf returns the addresses of all blockservers that were not removed.
func addressesOf(nodes []*record.Node) (out []string) {
	for _, n := range nodes {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			out = append(out, n.GetAddress())
		}
	}
	return out
}

// rolledBack reports whether the metadata is marked as rolled back, because the cluster had already reached a later
// recovery generation.
func (s *Server) rolledBack(ctx context.Context) bool {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return false
	}
	row, err := state.ClusterRow(v)
	return errors.Join(err, v.Close()) == nil && row.GetMet() != nil
}

// reportLaterGeneration proposes a Register entry for the blockserver at addr, which has seen a later recovery
// generation than this metadata. If the entry is accepted, the metadata is marked as rolled back and this cluster stops
// serving.
func (s *Server) reportLaterGeneration(ctx context.Context, addr string, met *pb.Version) {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return
	}
	row, err := state.ClusterRow(v)
	nodes, failed := state.Nodes(v)
	// Close the read view first: a proposal can take long, and an open view keeps old rows on the disk.
	if errors.Join(err, failed, v.Close()) != nil || row.GetMet() != nil {
		return
	}
	for _, n := range nodes {
		if n.GetAddress() != addr || n.GetState() == pb.NodeState_NODE_STATE_REMOVED || len(n.GetStart()) == 0 {
			continue
		}
		q := &pb.RegisterRequest{Identity: n.GetIdentity(), Start: n.GetStart(), Address: addr, Zone: n.GetRegisteredZone(), HighestSeen: met}
		for _, d := range n.GetDisks() {
			q.Disks = append(q.Disks, &pb.DiskInfo{Disk: d.GetDisk()})
		}
		err := s.proposeCommand(ctx, &record.Command{Body: &record.Command_Register{Register: q}})
		s.cfg.Logger.Error("a blockserver has seen a later generation than this metadata", "blockserver", addr, "met", met.GetGeneration(), "error", err)
	}
}
