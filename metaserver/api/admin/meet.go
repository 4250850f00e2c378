package admin

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// meet notes the addresses of a member, and responds with this server's address and those of
// other members. It needs no leader: if all members have moved, they must find each other
// before they can elect one. It writes nothing to the log. A noted address is only tried
// when this server next dials the member.
func (s *server) meet(ctx context.Context, m Member) (Meeting, error) {
	if err := errors.Join(checkCaller(ctx, m), state.Validate(PutMemberCommand(m))); err != nil {
		return Meeting{}, err
	}
	h, err := s.hello(ctx, struct{}{})
	if err != nil {
		return Meeting{}, err
	}
	s.cfg.Replica.LearnAddress(m.ID, m.RaftAddress)
	met := s.cfg.Replica.FoundAddresses()
	return Meeting{Hello: h, RaftAddress: met[s.cfg.Self], Met: met}, nil
}

// checkReachable refuses a member that advertises a loopback address while other members
// are on other machines. A member is accepted if the log already has it at that address.
func (s *server) checkReachable(ctx context.Context, m Member) error {
	if !hostport.IsLoopback(m.RaftAddress) {
		return nil
	}
	members, err := s.memberRows(ctx)
	if err != nil {
		return err
	}
	elsewhere := ""
	for _, other := range members {
		switch {
		case other.GetId() != m.ID && isElsewhere(other.GetRaftAddress()):
			elsewhere = other.GetRaftAddress()
		case other.GetId() == m.ID && other.GetRaftAddress() == m.RaftAddress:
			return nil
		}
	}
	if elsewhere == "" {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"metaserver %s says that others reach it at %s, which is a loopback address, and %s is on another machine: start it with --raft-advertise, --admin-advertise and --client-advertise",
		m.ID, m.RaftAddress, elsewhere)
}

// isElsewhere reports whether address certainly belongs to another machine. For a host name
// it returns false.
func isElsewhere(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	if err != nil || ip == nil || ip.IsLoopback() {
		return false
	}
	own, err := net.InterfaceAddrs()
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
			return false
		}
	}
	return err == nil
}

// forgetReplaced removes from the log the rows of members that m has replaced. Such a row
// belongs to a member that was removed. Either it was in the group before this request (its
// id is in before), or it has m's address, as when the join is repeated. Any other row
// without a member belongs to a server that is just joining.
func (s *server) forgetReplaced(ctx context.Context, m Member, before []string) error {
	rows, err := s.memberRows(ctx)
	if err != nil {
		return err
	}
	for _, row := range rows {
		replaced := slices.Contains(before, row.GetId()) || row.GetRaftAddress() == m.RaftAddress
		if !replaced || !s.cfg.Replica.IsRemoved(row.GetId()) {
			continue
		}
		if err := s.forgetMember(ctx, row.GetId()); err != nil {
			return err
		}
	}
	return nil
}

// forgetMember removes a member's row from the log. It is no error if there is none.
func (s *server) forgetMember(ctx context.Context, id string) error {
	_, err := s.propose(ctx, &record.Command{Body: &record.Command_RemoveMetaMember{RemoveMetaMember: &record.RemoveMetaMember{Id: id}}})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	return err
}

// memberRows reads the members' rows from this replica's state.
func (s *server) memberRows(ctx context.Context) ([]*record.MetaMember, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	return state.MetaMembers(v)
}
