package replica

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// awaitProofAsLeader returns when the state has all that was committed before the call. The leader too waits for its
// commit index, because a follower may have applied and shown that entry already.
func (r *Replica) awaitProofAsLeader(ctx context.Context) error {
	isAlone := r.isOnlyMember()
	confirmed, err := r.rounds.awaitRound(ctx)
	if err != nil || isAlone {
		return err
	}
	return r.awaitApplied(ctx, confirmed.index)
}

// isOnlyMember reports whether no other member can have shown more than this one. Its reads then go on while its applier
// waits for a disk.
func (r *Replica) isOnlyMember() bool {
	applied, _ := r.progress.read()
	last := r.committed.newest()
	return len(last.servers) == 1 && applied >= last.index && len(r.servers()) == 1
}

// awaitProofAsFollower does the same on a follower. It waits for its own log for about as long as the leader would need to
// serve the read, and then gives NotLeader.
func (r *Replica) awaitProofAsFollower(ctx context.Context) error {
	begun := time.Now()
	confirmed, err := r.roundsAsFollower.awaitRound(ctx)
	if err != nil {
		return err
	}
	if applied, _ := r.progress.read(); applied >= confirmed.index || !r.leftOut.enforces(commitApplied) {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, time.Since(begun)+r.cfg.Pace/4, errNotLeader())
	defer cancel()
	for ctx.Err() == nil {
		step, cancel := context.WithTimeout(ctx, promptly)
		err := r.applyCommit(step, confirmed)
		cancel()
		if err == nil {
			return nil
		}
	}
	return context.Cause(ctx)
}

// applyCommit fails only when ctx ends. The leader's next call would tell raft of the commit too, but up to a round trip
// later.
func (r *Replica) applyCommit(ctx context.Context, c commit) error {
	if r.termOf(c.index) != c.term {
		return r.progress.awaitIndex(ctx, c.index)
	}
	if r.raftNode().CommitIndex() < c.index {
		r.useTransport(func(t *link.Transport) { t.NoteCommit(c.leader, c.term, c.index) })
	}
	return r.awaitApplied(ctx, c.index)
}

// awaitApplied waits until the state has every command up to index, which is a committed entry of this member's log.
func (r *Replica) awaitApplied(ctx context.Context, index uint64) error {
	if !r.leftOut.enforces(commitApplied) {
		return nil
	}
	// Raft's own entries do not reach the state, so it waits for the last command.
	for applied, _ := r.progress.read(); index > applied; index-- {
		var l raft.Log
		if r.logs.GetLog(index, &l) != nil {
			if snapshot, _ := r.snapshots.Newest(); index <= snapshot.Index {
				index = snapshot.StateIndex
			}
			return r.progress.awaitIndex(ctx, index)
		}
		if l.Type == raft.LogCommand {
			return r.progress.awaitIndex(ctx, index)
		}
	}
	return nil
}

// findOwnCommit returns the commit index of a leader that has applied an entry of its term. Its term is checked last: after
// a later leader's call, or a restart of raft, the index would say nothing about that term.
func (r *Replica) findOwnCommit(lead Leadership) (c commit, servers []raft.Server, ok bool) {
	node := r.raftNode()
	if !r.leftOut.enforces(ownEntryFirst) {
		lead = Leadership{Leader: true, Term: node.CurrentTerm()}
	}
	servers = r.servers()
	c = commit{leader: r.id, term: lead.Term, index: node.CommitIndex()}
	return c, servers, lead.Leader && node.State() == raft.Leader && node.CurrentTerm() == lead.Term
}

func (r *Replica) requestAsLeader() (termRequest, error) {
	lead, moved := r.lead.current()
	own, servers, ok := r.findOwnCommit(lead)
	if !ok {
		return termRequest{}, errNotLeader()
	}
	return r.newTermRequest(termRequest{commit: own, moved: moved}, servers)
}

func (r *Replica) requestAsFollower() (termRequest, error) {
	if r.cfg.ReadOnly {
		return termRequest{}, errNotLeader()
	}
	term, servers := r.logs.Term(), r.servers()
	_, leader := r.raftNode().LeaderWithID()
	if string(leader) == r.id || !hasServer(votersOf(servers), string(leader)) {
		return termRequest{}, errNotLeader()
	}
	return r.newTermRequest(termRequest{commit: commit{leader: string(leader), term: term}, voters: hashVoters(servers)}, servers)
}

func (r *Replica) newTermRequest(q termRequest, servers []raft.Server) (_ termRequest, err error) {
	q.others, q.need, err = otherVoters(servers, r.id)
	if !r.leftOut.enforces(fromMajority) {
		q.need = max(0, q.need-1)
	}
	return q, err
}

// leaderAnswer returns this member's response to a follower that proves a read.
func (r *Replica) leaderAnswer() link.TermAnswer {
	if r.joined.Load() && r.checkServing() == nil && r.checkNotOvertaken() == nil {
		if own, servers, ok := r.findOwnCommit(*r.lead.now.Load()); ok && r.logs.Term() == own.term {
			return link.TermAnswer{Term: own.term, Commit: own.index, Voters: hashVoters(servers)}
		}
	}
	return r.termAnswer()
}

// otherVoters returns the voters other than id, and how many of them make a majority together with it.
func otherVoters(servers []raft.Server, id string) (others []raft.Server, need int, err error) {
	voters := votersOf(servers)
	if !hasServer(voters, id) {
		return nil, 0, errNotLeader()
	}
	for _, s := range voters {
		if string(s.ID) != id {
			others = append(others, s)
		}
	}
	return others, len(voters) / 2, nil
}

// hashVoters lets two members compare their sets of voters.
func hashVoters(servers []raft.Server) uint64 {
	var ids []string
	for _, s := range votersOf(servers) {
		ids = append(ids, string(s.ID))
	}
	slices.Sort(ids)
	sum := protocol.HashOf([]byte(strings.Join(ids, "\x00")))
	return binary.BigEndian.Uint64(sum[:])
}
