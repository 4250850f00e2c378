package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// Configuration has the members of the group at one moment. A membership change based on it fails if the group has
// changed since.
type Configuration struct {
	Members []Member
	index   uint64
}

// Configuration returns the newest committed configuration that this member has applied.
func (r *Replica) Configuration() Configuration {
	last := r.committed.newest()
	return Configuration{Members: membersOf(last.servers), index: last.index}
}

// ConfigurationIndex returns the index of the last configuration in this member's log, committed or not.
func (r *Replica) ConfigurationIndex() uint64 {
	last, _ := r.logs.LastIndex()
	applied, _ := r.progress.read()
	for i := last; i > applied; i-- {
		var l raft.Log
		if r.logs.GetLog(i, &l) == nil && l.Type == raft.LogConfiguration {
			return i
		}
	}
	return r.committed.newest().index
}

// CommittedConfigurationIndex returns the index of the last configuration that this member knows to be committed.
func (r *Replica) CommittedConfigurationIndex() uint64 { return r.committed.newest().index }

func membersOf(servers []raft.Server) (out []Member) {
	for _, s := range servers {
		out = append(out, Member{ID: string(s.ID), RaftAddress: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return out
}

// AskCaughtUp asks all members of c at once. The result has those that respond, and says whether each has
// caught up with this member.
func (r *Replica) AskCaughtUp(ctx context.Context, c Configuration) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.HeartbeatTimeout)
	defer cancel()
	target, _ := r.progress.read()
	var mu sync.Mutex
	var asking sync.WaitGroup
	answers := map[string]bool{r.id: true}
	for _, m := range c.Members {
		if m.ID == r.id {
			continue
		}
		asking.Go(func() {
			if a, err := r.askTerm(ctx, m.ID, ""); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[m.ID] = hasCaughtUp(a, target)
			}
		})
	}
	asking.Wait()
	return answers
}

// Promote makes member id a voter. It fails if the group has changed since configuration c.
func (r *Replica) Promote(ctx context.Context, c Configuration, id string) error {
	m, err := r.findToChange(c, id)
	if err != nil {
		return err
	}
	return r.addVoter(ctx, id, m.RaftAddress, c.index)
}

// Demote makes member id a non-voter. It fails if the group has changed since configuration c.
func (r *Replica) Demote(ctx context.Context, c Configuration, id string) error {
	if _, err := r.findToChange(c, id); err != nil {
		return err
	}
	return r.changeConfiguration(ctx, func() raft.IndexFuture {
		return r.raftNode().DemoteVoter(raft.ServerID(id), c.index, r.timeLeft(ctx))
	})
}

// Retire removes member id of c from the group.
func (r *Replica) Retire(ctx context.Context, c Configuration, id string) error {
	if _, err := r.findToChange(c, id); err != nil {
		return err
	}
	return r.changeConfiguration(ctx, func() raft.IndexFuture {
		return r.raftNode().RemoveServer(raft.ServerID(id), c.index, r.timeLeft(ctx))
	})
}

// findToChange looks up member id in c for a membership change. It fails unless this replica is the leader and id is a
// different member.
func (r *Replica) findToChange(c Configuration, id string) (Member, error) {
	at := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == id })
	if at < 0 || id == r.id {
		return Member{}, protocol.Errorf(protocol.InvalidArgument, "%q is not another member of the group", id)
	}
	return c.Members[at], r.checkLeading()
}
