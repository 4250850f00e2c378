package metaserver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/decommission"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/suffrage"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// votersEvery is the interval between checks of which Raft members should be voters.
	votersEvery = time.Second
	// stepTimeout bounds one change of Raft membership.
	stepTimeout = 30 * time.Second
)

// WantedInZones returns how many metaservers the machine with this label (Config.Machine) should run, each on a disk of
// its own: 0, 1 or 3. members is the leader's list. A machine that runs more leaves them running: the leader retires
// them, and they end with ErrRemoved.
//
// A machine is in the zone of its nodes. A zone without a voter also runs a metaserver while another zone has several.
func WantedInZones(members []*pb.MetaMember, nodes []*pb.BlockNode, machine string) int {
	var known []suffrage.Member
	for _, m := range members {
		known = append(known, suffrage.Member{
			ID: m.GetId(), Machine: m.GetMachine(), Zone: topology.ZoneOf(m.GetMachine(), nodes),
			Voter: m.GetVoter(), Answers: !m.GetSilent(), Away: m.GetAway(),
		})
	}
	return suffrage.Wanted(known, machine, topology.ZoneOf(machine, nodes))
}

// arrangeVoters promotes, demotes and retires Raft members as package suffrage decides, while this server is the
// leader.
func (s *Server) arrangeVoters(ctx context.Context) {
	for ctx.Err() == nil {
		step, err := s.takeNextStep(ctx)
		switch {
		case err == nil && step.Action != "":
			s.cfg.Logger.Info("changed the role of a metaserver", "action", step.Action, "member", step.ID)
			continue
		case err != nil && ctx.Err() == nil:
			s.cfg.Logger.Info("the role of a metaserver changes later", "action", step.Action, "member", step.ID, "error", err)
		}
		sleep.OrWake(ctx, sleep.UntilTick(votersEvery), s.joined)
	}
}

// wakeVoters makes arrangeVoters check the roles immediately.
func (s *Server) wakeVoters() {
	select {
	case s.joined <- struct{}{}:
	default:
	}
}

// takeNextStep makes one change of Raft membership, if one is needed.
func (s *Server) takeNextStep(ctx context.Context) (step suffrage.Step, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	rows, err := s.memberRows(ctx)
	if err != nil {
		return step, err
	}
	if err := s.forgetRetired(ctx, rows); err != nil {
		return step, err
	}
	group := s.replica.Configuration()
	members := describeRoles(group, rows, s.ID())
	silent := s.findSilentMembers()
	for i, m := range members {
		if silent[m.ID].Away {
			members[i].Away, members[i].Answers = true, false
		}
	}
	if err := errors.Join(s.markLeaving(members), s.markZones(members), s.markMirror(members)); err != nil {
		return step, err
	}
	if suffrage.Next(members) == step {
		return step, nil // nobody needs to be asked
	}
	disks, err := s.countDisks(ctx)
	if err != nil {
		return step, err
	}
	moving, err := readStale(s.replica, s.readConvertingMachines)
	if err != nil {
		return step, err
	}
	answers := s.replica.AskCaughtUp(ctx, group)
	for i, m := range members {
		members[i].Disks = disks[m.Machine]
		members[i].CaughtUp, members[i].Answers = answers[m.ID]
	}
	switch step = suffrage.Next(members, moving...); step.Action {
	case suffrage.Promote:
		err = s.replica.Promote(ctx, group, step.ID)
	case suffrage.Demote:
		err = s.replica.Demote(ctx, group, step.ID)
	case suffrage.Retire:
		err = s.replica.Retire(ctx, group, step.ID)
	case suffrage.Transfer:
		err = s.replica.TransferLeadershipTo(ctx, step.ID)
	}
	return step, err
}

// markZones tells suffrage the zones of the machines. They matter only if there is a choice of voters.
func (s *Server) markZones(members []suffrage.Member) error {
	if len(members) <= suffrage.Seats {
		return nil
	}
	nodes, err := readStale(s.replica, state.Nodes)
	for i, m := range members {
		members[i].Zone = topology.ZoneOf(m.Machine, nodes)
	}
	return err
}

// markMirror tells suffrage which member is the mirror, also while that is paused.
func (s *Server) markMirror(members []suffrage.Member) error {
	if len(members) < 2 {
		return nil
	}
	row, err := readStale(s.replica, state.ClusterRow)
	for i, m := range members {
		members[i].IsMirror = m.ID == row.GetMirror().GetMember() && row.GetSettings().GetFeatureLevel() >= state.MirrorVoteLevel
	}
	return err
}

// markLeaving tells suffrage which machines are drained.
func (s *Server) markLeaving(members []suffrage.Member) error {
	if len(members) < 2 {
		return nil
	}
	status, err := readStale(s.replica, func(r state.Reader) (*pb.ClusterStatus, error) {
		if row, err := state.ClusterRow(r); err != nil || len(row.GetAway()) == 0 { // Away has the drained nodes.
			return nil, err
		}
		return state.Status(r)
	})
	for _, row := range status.GetMembers() {
		row.Voter = slices.ContainsFunc(members, func(m suffrage.Member) bool { return m.ID == row.GetId() && m.Voter })
	}
	found := decommission.Find(status)
	for i, m := range members {
		members[i].Leaving, members[i].HasAllBlocks = slices.Contains(found.Leaving, m.Machine), m.Machine != "" && m.Machine == found.Last
	}
	return err
}

func (s *Server) readConvertingMachines(r state.Reader) ([]string, error) {
	row, err := state.ClusterRow(r)
	if err != nil || row.GetEncryptionRequired() {
		return nil, err
	}
	nodes, err := state.Nodes(r)
	return findConvertingMachines(nodes, s.dispatcher.Observed), err
}

// findConvertingMachines returns the machines that may be moving a metaserver from an unencrypted disk to an encrypted one.
func findConvertingMachines(nodes []*record.Node, observe func(protocol.NodeID) dispatch.Sighting) (machines []string) {
	const encrypted = pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
	drained, removed := map[string]bool{}, map[string]bool{}
	for _, n := range nodes {
		if machine := registeredMachine(n); machine != "" && n.GetEncryption() == pb.EncryptionState_ENCRYPTION_STATE_PLAIN {
			drained[machine] = drained[machine] || n.GetState() == pb.NodeState_NODE_STATE_DRAINED
			removed[machine] = removed[machine] || !state.IsMember(n)
		}
	}
	for i, n := range nodes {
		// A node that registered below feature level 4 appears unencrypted until it responds to this leader. Its
		// machine keeps the old, drained node until the metaserver has moved to the encrypted disk.
		machine, isEncrypted, seen := registeredMachine(n), n.GetEncryption() == encrypted, observe(protocol.NodeID(i+1))
		mayBeEncrypted := isEncrypted || seen.Encryption == encrypted || seen.Reachable && !seen.Known
		if state.IsMember(n) && n.GetState() != pb.NodeState_NODE_STATE_DRAINED && (drained[machine] && mayBeEncrypted || removed[machine] && isEncrypted) {
			machines = append(machines, machine)
		}
	}
	return machines
}

// countDisks counts the nodes of each machine that are not drained. `ashlar server` has one for each disk.
func (s *Server) countDisks(ctx context.Context) (map[string]int, error) {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	nodes, err := state.Nodes(v)
	disks := map[string]int{}
	for _, n := range nodes {
		if state.IsMember(n) && n.GetState() != pb.NodeState_NODE_STATE_DRAINED {
			disks[registeredMachine(n)]++
		}
	}
	return disks, errors.Join(err, v.Close())
}

// registeredMachine is topology.MachineOf, but ignores a zone that an operator has set.
func registeredMachine(n *record.Node) string { return cmp.Or(n.GetMachine(), n.GetRegisteredZone()) }

// describeRoles describes the Raft members for choosing voters, assuming that all are reachable and caught up. It
// returns nil while the machine of any voter is unknown.
func describeRoles(group replica.Configuration, rows []*record.MetaMember, leader string) (out []suffrage.Member) {
	for _, m := range group.Members {
		at := slices.IndexFunc(rows, func(row *record.MetaMember) bool { return row.GetId() == m.ID })
		switch {
		case at >= 0:
			out = append(out, suffrage.Member{
				ID: m.ID, Machine: rows[at].GetMachine(), Address: rows[at].GetClientAddress(),
				Voter: m.Voter, Leader: m.ID == leader, Answers: true, CaughtUp: true,
			})
		case m.Voter:
			return nil
		}
	}
	return out
}

// forgetRetired deletes the metadata rows of members that have left the Raft group. Rows without a machine label are
// kept, because only they can belong to a server that has yet to be added.
func (s *Server) forgetRetired(ctx context.Context, rows []*record.MetaMember) error {
	for _, row := range rows {
		if row.GetMachine() != "" && s.replica.IsRemoved(row.GetId()) {
			if err := s.forgetMember(ctx, row.GetId()); err != nil {
				return err
			}
		}
	}
	return nil
}

// forgetMember deletes a member's row. It is no error if there is none.
func (s *Server) forgetMember(ctx context.Context, id string) error {
	err := s.proposeCommand(ctx, &record.Command{Body: &record.Command_RemoveMetaMember{RemoveMetaMember: &record.RemoveMetaMember{Id: id}}})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	return err
}

// awaitsVote reports whether the leader is about to promote this server to a Raft voter. Its disk protects the metadata
// only after the promotion, so the server does not report ready until then.
func (s *Server) awaitsVote(ctx context.Context) bool {
	rows, err := s.memberRows(ctx)
	members, silent := describeRoles(s.replica.Configuration(), rows, s.replica.Status().LeaderID), s.findSilentMembers()
	for i, m := range members {
		if m.ID == s.ID() && m.Voter {
			return false
		}
		_, isSilent := silent[m.ID]
		members[i].Answers = !isSilent
	}
	return err != nil || suffrage.Next(members).Action == suffrage.Promote
}

// IsShortOfSpace reports whether this server's disk had too little space for new objects at its last check. It does no
// I/O.
func (s *Server) IsShortOfSpace() bool {
	_, short, _ := s.replica.DiskRoom()
	return short
}
