package replica

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// MoveMember writes a member's new address to the configuration. The member has to respond
// at that address. This excludes mistakes and other servers. The change leaves the set of
// voters as it is. So a majority is the same for members that know the new address and for
// those that do not.
func (r *Replica) MoveMember(ctx context.Context, id, address string) error {
	if err := r.checkLeading(); err != nil {
		return err
	}
	if suffrageOf(r.servers(), id) == raft.Staging {
		return protocol.Errorf(protocol.NotFound, "no member %q", id)
	}
	return r.giveAddress(ctx, id, address)
}

// giveAddress gives address to member id, if id is a member, and takes it from the member
// that has it in the configuration. A configuration has each address only once.
func (r *Replica) giveAddress(ctx context.Context, id, address string) error {
	index, servers := r.committed.newest().index, r.servers()
	member, holder := findServer(servers, func(s raft.Server) bool { return string(s.ID) == id }),
		findServer(servers, func(s raft.Server) bool { return string(s.Address) == address })
	if string(member.Address) == address || member.ID == "" && holder.ID == "" {
		return nil
	}
	if err := r.checkRespondsAt(ctx, id, address); err != nil {
		return err
	}
	if member.ID != "" && r.isRunningTwice(ctx, id, address, string(member.Address)) {
		return protocol.Errorf(protocol.InvalidArgument, "%w", &link.Duplicate{ID: id, Original: string(member.Address), Copy: address})
	}
	if holder.ID != "" {
		// The previous holder has left this address, so give it another one or a placeholder. If it still runs, it will
		// report its new address itself.
		elsewhere := r.FoundAddresses()[string(holder.ID)]
		if taken := findServer(servers, func(s raft.Server) bool { return string(s.Address) == elsewhere }); elsewhere == "" || taken.ID != "" {
			elsewhere = addressNowhere(id, string(holder.ID))
		}
		if err := r.changeAddress(ctx, holder, elsewhere, index); err != nil {
			return err
		}
		index = r.committed.newest().index
	}
	if member.ID == "" {
		return nil
	}
	r.cfg.Logger.Info("a member has moved", "member", id, "from", member.Address, "to", address)
	return r.changeAddress(ctx, member, address, index)
}

// checkRespondsAt checks that member id responds at address, and not another server. If id is
// this leader itself, it may also get no response, because not every network lets a server
// call itself. So a wrong --raft-advertise gives an error, and not a member that nobody can reach.
func (r *Replica) checkRespondsAt(ctx context.Context, id, address string) error {
	limit := r.cfg.DialTimeout
	if id == r.id {
		limit = r.cfg.HeartbeatTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c, err := r.layer.DialTerm(ctx, id, address)
	switch {
	case errors.As(err, new(*link.Duplicate)):
		return protocol.Errorf(protocol.InvalidArgument, "%w", err)
	case errors.Is(err, link.ErrAnother):
		return protocol.Errorf(protocol.InvalidArgument,
			"metaserver %s says that others reach its Raft port at %s, and another one responds there: give each an address of its own (--raft-listen, --raft-advertise): %w",
			id, address, err)
	case err != nil && id == r.id:
		return nil
	case err != nil:
		return protocol.Errorf(protocol.Unavailable,
			"the leader does not find metaserver %s at %s, where it says that others reach its Raft port (--raft-advertise): %w", id, address, err)
	}
	return c.Close()
}

// isRunningTwice reports whether two processes respond for a member, one at each address. A single
// process may have both addresses.
func (r *Replica) isRunningTwice(ctx context.Context, id, now, before string) bool {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout)
	defer cancel()
	old, err := r.layer.AskProcess(ctx, id, before)
	if err != nil {
		return false
	}
	new, err := r.layer.AskProcess(ctx, id, now)
	return err == nil && new != old
}

// changeAddress changes a member's address and nothing else. It calls AddVoter or
// AddNonvoter, which do exactly that for an existing member. prev is the index of the
// configuration that the change is based on. With it, the change fails if the member was
// removed meanwhile. Without it, these functions would add the member again.
func (r *Replica) changeAddress(ctx context.Context, s raft.Server, address string, prev uint64) error {
	if prev == 0 {
		return protocol.Errorf(protocol.Unavailable, "this leader has not applied its group's configuration yet; ask again")
	}
	change := r.raftNode().AddNonvoter
	if s.Suffrage == raft.Voter {
		change = r.raftNode().AddVoter
	}
	return r.changeConfiguration(ctx, func() raft.IndexFuture {
		return change(s.ID, raft.ServerAddress(address), prev, r.timeLeft(ctx))
	})
}

// findServer returns the first server that matches, or the zero Server.
func findServer(servers []raft.Server, is func(raft.Server) bool) raft.Server {
	for _, s := range servers {
		if is(s) {
			return s
		}
	}
	return raft.Server{}
}
