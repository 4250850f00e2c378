package metaserver

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/mirror"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// mirrorEvery is the interval between checks of the mirror. A change is proposed when two checks in a row ask for it.
	// So clients, whose layout may be a second old, know that writes wait before the mirror is in sync.
	mirrorEvery = time.Second
	// countPause leaves the log to clients between two steps of the count of blocks.
	countPause = 20 * time.Millisecond
)

// keepMirror starts, pauses and ends the mirror of two machines, while this server is the leader.
func (s *Server) keepMirror(ctx context.Context) {
	k := mirrorKeeper{s: s}
	var previous *record.ChangeMirror
	for pause := sleep.UntilTick(mirrorEvery); sleep.For(ctx, pause); {
		next, err := readStale(s.replica, k.plan)
		if next != nil && proto.Equal(next, previous) {
			err = s.proposeCommand(ctx, &record.Command{Body: &record.Command_ChangeMirror{ChangeMirror: next}})
		}
		previous, pause = next, sleep.UntilTick(mirrorEvery)
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("the mirror changes later", "step", next.GetStep(), "error", err)
		} else if next.GetStep() == record.ChangeMirror_COUNT {
			pause = countPause
		}
	}
}

type mirrorKeeper struct {
	s *Server
	// last is the cluster's row at the last check.
	last *record.Cluster
}

func (k *mirrorKeeper) plan(r state.Reader) (*record.ChangeMirror, error) {
	s, before := k.s, k.last
	row, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	k.last = row
	if before == nil {
		return nil, nil
	}
	if row.GetMirror() == nil {
		members, err := state.MetaMembers(r)
		if err != nil || !s.mayHaveMirror(members) {
			return nil, err
		}
	}
	s.logMirror(before, row)
	status, err := state.Status(r)
	if err != nil {
		return nil, err
	}
	group := s.group()
	for _, m := range status.GetMembers() {
		m.Voter = slices.Contains(group.Voters, m.GetId())
	}
	for _, n := range status.GetNodes() {
		n.Reachable = s.dispatcher.Observed(protocol.NodeID(n.GetNode())).Reachable
	}
	wanted := mirror.Describe(status)
	member := mirror.Sight{Stored: s.replica.StoredBy(wanted.GetMember())}
	_, member.IsSilent = group.Silent[wanted.GetMember()]
	member.IsCaughtUp = member.Stored >= before.GetAppliedIndex()
	return mirror.Next(row.GetMirror(), wanted, status.GetNodes(), member), nil
}

// mayHaveMirror spares other clusters the reading of their status.
func (s *Server) mayHaveMirror(members []*record.MetaMember) bool {
	machines := map[string]bool{}
	for _, m := range members {
		machines[m.GetMachine()] = true
	}
	return len(machines) == 2 || slices.ContainsFunc(s.replica.Configuration().Members, func(m replica.Member) bool { return !m.Voter })
}

// logMirror goes by the state, because the replica pauses the mirror too.
func (s *Server) logMirror(before, after *record.Cluster) {
	switch waited, waits := state.AwaitedMember(before) != "", state.AwaitedMember(after) != ""; {
	case waits && !waited:
		s.cfg.Logger.Info("writes wait for the second machine")
	case waited && !waits && after.GetMirror() != nil:
		s.cfg.Logger.Warn("the second machine does not keep up, so the store goes on without it")
	}
}
