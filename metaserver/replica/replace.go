package replica

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// A metaserver that has lost its folder comes back at its old address as a new member. It
// has lost its entries and votes, so it must not act as the old member. The leader lets it
// replace the old one in four steps, each committed before the next begins:
//
//   1. The newcomer responds at the address, so the old member does not. The old member
//      loses the address and gets a placeholder (addressNowhere), which also names the
//      newcomer.
//   2. The newcomer follows without a vote until it has caught up.
//   3. The old member is removed if it still responds at no address. If it has only moved,
//      it has told the leader so by now, has its new address, and stays.
//   4. The newcomer gets its vote.
//
// No vote counts twice, because the replaced member's id is never reused. Each Raft configuration differs from the
// previous one by a single member, so any two majorities share a member that has kept its log.
//
// Replacing a dead member never needs more members than survive. Step 3 needs a majority of them, and removing the dead
// member does not enlarge the majority. If the dead member was needed for a majority, there is no leader to start the
// replacement.

// placeless is the prefix of placeholder addresses, which are never dialled.
const placeless = "nowhere/"

// addressNowhere returns the placeholder for the address that member id has lost. The
// argument by is the id of the member that has taken that address.
func addressNowhere(by, id string) string { return placeless + by + "/" + id }

// replacedBy lists the members whose address was taken over by member id. One of them may itself be a replacement that
// was lost before it became a voter. The members that it was meant to replace are then listed before it. They must be
// removed first, because they can be found only through its id in their placeholder addresses.
func replacedBy(servers []raft.Server, id string) (out []raft.Server) {
	for _, s := range servers {
		if !strings.HasPrefix(string(s.Address), addressNowhere(id, "")) {
			continue
		}
		if s.Suffrage != raft.Voter {
			out = append(out, replacedBy(servers, string(s.ID))...)
		}
		out = append(out, s)
	}
	return out
}

// A member must be unreachable for silentBefore × Config.Pace before another one replaces it. The unreachable member
// may only have moved, and may soon report its new address. Safety does not depend on this wait.
const silentBefore = 3

// RemoveReplaced removes the members whose address was taken over by member id, unless they respond at another address.
func (r *Replica) RemoveReplaced(ctx context.Context, id string) error {
	for _, old := range replacedBy(r.servers(), id) {
		gone, err := r.isSilentFor(ctx, string(old.ID), silentBefore*r.cfg.Pace)
		if err != nil {
			return err
		}
		if !gone {
			continue
		}
		if _, err := r.CheckRemoval(ctx, string(old.ID)); err != nil {
			return err
		}
		r.cfg.Logger.Warn("a lost member was replaced by a new one", "gone", old.ID, "new", id)
		if err := r.RemoveMember(ctx, string(old.ID)); err != nil {
			return err
		}
	}
	return nil
}

// isSilentFor reports whether a member responds at none of its known addresses for this
// long.
func (r *Replica) isSilentFor(ctx context.Context, id string, long time.Duration) (bool, error) {
	if id == r.id {
		return false, nil
	}
	for begun := time.Now(); time.Since(begun) < long; sleep.For(ctx, askAgain) {
		if err := r.checkLeading(); err != nil {
			return false, err
		}
		if ctx.Err() != nil {
			return false, protocol.Errorf(protocol.Unavailable, "it is not certain yet that member %q is gone: %w", id, ctx.Err())
		}
		if _, err := r.askTerm(ctx, id, ""); err == nil {
			return false, nil
		}
	}
	return true, nil
}

// Electorate is how many voters a group has, and how many of them respond.
type Electorate struct{ Voters, Answering int }

// Spare returns how many more voters may stop before the group cannot work any more. If it
// is negative, the group cannot work now.
func (e Electorate) Spare() int { return e.Answering - (e.Voters/2 + 1) }

// CheckRemoval counts the voters that would be left without member id. It returns
// PreconditionFailed if those that respond are not a majority.
func (r *Replica) CheckRemoval(ctx context.Context, id string) (Electorate, error) {
	e := r.CountVoters(ctx, id)
	if e.Spare() < 0 {
		return e, protocol.Errorf(protocol.PreconditionFailed,
			"without metaserver %s the group has %d voters, of which %d respond: it would lose its quorum, and the removal itself could not be committed; start the others first",
			id, e.Voters, e.Answering)
	}
	return e, nil
}

// CountVoters asks all voters whether they respond, also to large packets. It leaves out one member, whose id is
// the argument without.
func (r *Replica) CountVoters(ctx context.Context, without string) (e Electorate) {
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.HeartbeatTimeout)
	defer cancel()
	said := make(chan bool, protocol.MaxMetaservers*2)
	for _, s := range r.servers() {
		if s.Suffrage != raft.Voter || string(s.ID) == without {
			continue
		}
		e.Voters++
		go func() {
			_, err := r.askTerm(ctx, string(s.ID), "")
			said <- cmp.Or(err, r.checkStalls(string(s.ID))) == nil || string(s.ID) == r.id
		}()
	}
	for range e.Voters {
		if <-said {
			e.Answering++
		}
	}
	return e
}
