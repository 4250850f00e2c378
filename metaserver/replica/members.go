package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// Member is one member of the Raft group.
type Member struct {
	ID          string
	RaftAddress string
	// Voter is false for a non-voter, which replicates the log but does not count for the quorum.
	Voter bool
}

// Status is what a replica knows about itself and its group. The values may be a moment
// apart.
type Status struct {
	ID          string
	Cluster     protocol.ID
	RaftAddress string
	// Leadership is that of this replica.
	Leadership Leadership
	// LeaderID and LeaderAddress are those of the leader, which may be this replica; empty
	// while no leader is known.
	LeaderID, LeaderAddress string
	Term                    uint64
	// These are indexes of log entries. AppliedIndex is that of the last entry that was
	// given to the state. CommitIndex is that of the last entry that a majority is known to
	// have. FirstLog and LastLog are those of the first and last entry in the log.
	AppliedIndex, CommitIndex, FirstLog, LastLog uint64
	// Version is the latest metadata version that this replica has applied.
	Version protocol.Version
	Members []Member
	// Snapshot is the newest snapshot on disk; zero if there is none.
	Snapshot SnapshotStatus
	// Connections is how many open connections the Raft port has accepted.
	Connections int
	// Entries and Commands count what this member has proposed: commands divided
	// by entries is the mean batch.
	Entries, Commands uint64
	// Fatal is why the replica has stopped responding; empty while it works.
	Fatal string
}

// SnapshotStatus describes one snapshot.
type SnapshotStatus struct {
	Index, Term uint64
	// Size is the length of the serialized snapshot in bytes.
	Size int64
	// Taken is the wall-clock time of the snapshot, for display.
	Taken time.Time
}

// caughtUp is how many entries a new member may still lack when the comparison of its state begins (promotion.go).
const caughtUp = catchup.Level

// askAgain bounds the pause between two requests to a member.
const askAgain = 100 * time.Millisecond

// spreadShare limits the wait for a new voter's promotion to replicate to the other voters, to 1/spreadShare of the
// time left until the request's deadline. The rest is for the request's remaining work.
const spreadShare = 4

// awaitCommitted waits until the configuration is committed. It is called when the
// configuration already has the change that a request asks for. term is the term in which
// the configuration was read. An uncommitted configuration can be lost together with the
// leadership. So awaitCommitted waits for a barrier, which comes later in the log. This is
// enough, because a leader removes nothing from its log as long as its term lasts.
func (r *Replica) awaitCommitted(ctx context.Context, term uint64) error {
	if err := r.awaitChange(ctx, r.raftNode().Barrier(r.timeLeft(ctx))); err != nil {
		return err
	}
	if now := r.raftNode().CurrentTerm(); now != term {
		return protocol.Errorf(protocol.UnknownOutcome, "leadership changed: term %d has become %d; try again", term, now)
	}
	return nil
}

// awaitCommittedVoter does the same as awaitCommitted, for a request to make a member a
// voter. It also waits until the other voters know the new one.
func (r *Replica) awaitCommittedVoter(ctx context.Context, term uint64) error {
	if err := r.awaitCommitted(ctx, term); err != nil {
		return err
	}
	r.awaitEntryAtVoters(ctx, r.raftNode().CommitIndex())
	return nil
}

// servers returns the newest configuration, committed or not.
func (r *Replica) servers() []raft.Server {
	if r.cfg.ReadOnly {
		return r.fixedServers
	}
	f := r.raftNode().GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// AddMember makes the server id at raftAddress a member of the group. The server gets its
// vote when it has caught up. AddMember can be repeated. If the member is known at another
// address, that is changed (MoveMember). A server at the address of a member that has
// disappeared replaces that member (replace.go).
func (r *Replica) AddMember(ctx context.Context, id, raftAddress string) error {
	if votes, err := r.admit(ctx, id, raftAddress); err != nil || votes {
		return err
	}
	if err := r.RemoveReplaced(ctx, id); err != nil {
		return err
	}
	term, index := r.raftNode().CurrentTerm(), r.committed.newest().index
	switch suffrageOf(r.servers(), id) {
	case raft.Voter:
		return r.awaitCommittedVoter(ctx, term)
	case raft.Staging:
		return protocol.Errorf(protocol.Unavailable, "member %q was removed while it joined; ask again", id)
	}
	return r.addVoter(ctx, id, raftAddress, index)
}

// AddNonvoter is the first part of AddMember. It returns when the server is a member and has
// caught up. A member that has a vote keeps it.
func (r *Replica) AddNonvoter(ctx context.Context, id, raftAddress string) error {
	_, err := r.admit(ctx, id, raftAddress)
	return err
}

// admit is AddNonvoter, and reports whether the member has a vote already.
func (r *Replica) admit(ctx context.Context, id, raftAddress string) (votes bool, err error) {
	if id == "" || len(id) > MaxIDLength || raftAddress == "" || len(raftAddress) > protocol.MaxAddressLength {
		return false, protocol.Errorf(protocol.InvalidArgument, "a member needs an id of at most %d bytes and an address of at most %d",
			MaxIDLength, protocol.MaxAddressLength)
	}
	if err := r.checkLeading(); err != nil {
		return false, err
	}
	if err := r.giveAddress(ctx, id, raftAddress); err != nil {
		return false, err
	}
	term, index := r.raftNode().CurrentTerm(), r.committed.newest().index
	servers := r.servers()
	switch suffrageOf(servers, id) {
	case raft.Voter:
		return true, r.awaitCommittedVoter(ctx, term)
	case raft.Staging:
		if len(servers)-len(replacedBy(servers, id)) >= protocol.MaxMetaservers {
			return false, protocol.Errorf(protocol.LimitExceeded, "a group may have at most %d members", protocol.MaxMetaservers)
		}
		err := r.changeConfiguration(ctx, func() raft.IndexFuture {
			return r.raftNode().AddNonvoter(raft.ServerID(id), raft.ServerAddress(raftAddress), index, r.timeLeft(ctx))
		})
		if err != nil {
			return false, err
		}
	}
	return false, r.awaitCaughtUp(ctx, id)
}

// addVoter gives a member its vote, unless the configuration has changed after the entry prev.
func (r *Replica) addVoter(ctx context.Context, id, raftAddress string, prev uint64) error {
	if err := r.compareStateWith(ctx, id); err != nil {
		return err
	}
	var voter raft.IndexFuture
	err := r.changeConfiguration(ctx, func() raft.IndexFuture {
		voter = r.raftNode().AddVoter(raft.ServerID(id), raft.ServerAddress(raftAddress), prev, r.timeLeft(ctx))
		return voter
	})
	if err != nil {
		return err
	}
	r.awaitEntryAtVoters(ctx, voter.Index())
	return nil
}

// awaitEntryAtVoters waits until every reachable voter has the log entry at index, which promotes a new voter. In raft,
// a voter rejects a candidate that its own log does not list as a voter. So if only the leader and the new voter had
// the entry and the leader failed, no election could succeed until it returned. No data would be lost, so the wait is
// limited to a share of the request's time, and a lagging member cannot block a join.
func (r *Replica) awaitEntryAtVoters(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft(ctx)/spreadShare)
	defer cancel()
	var asking sync.WaitGroup
	for _, s := range r.servers() {
		if string(s.ID) != r.id && s.Suffrage == raft.Voter {
			asking.Go(func() {
				if err := r.awaitEntryAt(ctx, s, index); err != nil {
					r.cfg.Logger.Warn("a member may not know the new voter yet; it learns of it as it catches up", "member", s.ID, "entry", index, "error", err)
				}
			})
		}
	}
	asking.Wait()
}

// awaitEntryAt asks a member until its log has the entry at index. It returns an error if
// the member does not respond.
func (r *Replica) awaitEntryAt(ctx context.Context, s raft.Server, index uint64) error {
	for {
		if err := r.checkLeading(); err != nil {
			return err
		}
		a, err := r.askTerm(ctx, string(s.ID), "")
		if err != nil || a.LastLog >= index {
			return err
		}
		sleep.For(ctx, min(r.cfg.Pace/100, askAgain))
		if ctx.Err() != nil {
			return protocol.Errorf(protocol.Unavailable, "its log ends at entry %d: %w", a.LastLog, ctx.Err())
		}
	}
}

// suffrageOf returns whether a member has a vote. The result Staging means that id is not a
// member.
func suffrageOf(servers []raft.Server, id string) raft.ServerSuffrage {
	for _, s := range servers {
		if string(s.ID) == id {
			return s.Suffrage
		}
	}
	return raft.Staging
}

// awaitCaughtUp polls the new member's replication progress until it lags by at most caughtUp log entries.
func (r *Replica) awaitCaughtUp(ctx context.Context, id string) error {
	for {
		if err := r.checkLeading(); err != nil {
			return err
		}
		target, _ := r.progress.read()
		if a, err := r.askTerm(ctx, id, ""); err == nil && hasCaughtUp(a, target) {
			return nil
		}
		sleep.For(ctx, min(r.cfg.Pace/10, askAgain))
		if err := ctx.Err(); err != nil {
			return protocol.Errorf(protocol.Unavailable, "member %q has not caught up; it remains a non-voter: %w", id, err)
		}
	}
}

func hasCaughtUp(a link.TermAnswer, target uint64) bool {
	return a.Applied > 0 && a.Applied+caughtUp >= target
}

// askTerm queries a member once for its Raft term and log position. If address is empty, the member's known addresses
// are tried.
func (r *Replica) askTerm(ctx context.Context, id, address string) (link.TermAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.DialTimeout)
	defer cancel()
	c, err := r.layer.DialTerm(ctx, id, address)
	if err != nil {
		return link.TermAnswer{}, err
	}
	defer c.Close()
	return c.Ask(r.timeLeft(ctx))
}

// RemoveMember removes a member from the group. It is no error if id is not a member. A
// leader that is asked to remove itself hands leadership over and returns NotLeader, and
// the caller repeats the request at the new leader.
func (r *Replica) RemoveMember(ctx context.Context, id string) error {
	if err := r.checkLeading(); err != nil {
		return err
	}
	term, index := r.raftNode().CurrentTerm(), r.committed.newest().index
	servers := r.servers()
	voters, there := 0, false
	for _, s := range servers {
		there = there || string(s.ID) == id
		if s.Suffrage == raft.Voter && string(s.ID) != id {
			voters++
		}
	}
	switch {
	case !there:
		return r.awaitCommitted(ctx, term)
	case voters == 0:
		return protocol.Errorf(protocol.InvalidArgument, "member %q is the last voter; add another metaserver first", id)
	case id == r.id:
		if err := r.TransferLeadership(ctx); err != nil {
			return err
		}
		return errNotLeader()
	}
	return r.changeConfiguration(ctx, func() raft.IndexFuture {
		return r.raftNode().RemoveServer(raft.ServerID(id), index, r.timeLeft(ctx))
	})
}

// checkLeading returns nil if this member leads and has applied an entry of its term.
func (r *Replica) checkLeading() error {
	if err := r.checkServing(); err != nil {
		return err
	}
	if !r.lead.now.Load().Leader {
		return errNotLeader()
	}
	return nil
}

// awaitConfiguration waits until a change of the configuration is done and this member has
// applied it, because the next change is compared with it.
func (r *Replica) awaitConfiguration(ctx context.Context, f raft.IndexFuture) error {
	if err := r.awaitChange(ctx, f); err != nil {
		return err
	}
	for r.committed.newest().index < f.Index() && ctx.Err() == nil && r.checkServing() == nil {
		sleep.For(ctx, time.Millisecond)
	}
	return nil
}

// awaitChange waits for a change of the group. After UnknownOutcome, the configuration
// shows whether the change has happened.
func (r *Replica) awaitChange(ctx context.Context, f raft.Future) error {
	switch err := r.await(ctx, f); {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, ctx.Err()):
		return protocol.Errorf(protocol.UnknownOutcome, "the change may or may not happen: %w", err)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout):
		return applyError(err)
	default:
		return protocol.Errorf(protocol.Unavailable, "the group was not changed: %w", err)
	}
}

// timeLeft returns how long a membership change may wait to start.
func (r *Replica) timeLeft(ctx context.Context) time.Duration {
	if d, ok := ctx.Deadline(); ok {
		return max(time.Until(d), time.Millisecond)
	}
	return r.cfg.DialTimeout
}

// Status returns what this member knows now.
func (r *Replica) Status() Status {
	_, id := r.raftNode().LeaderWithID()
	first, _ := r.logs.FirstIndex()
	last, _ := r.logs.LastIndex()
	applied, version := r.progress.read()
	s := Status{
		ID: r.id, Cluster: r.Cluster(), RaftAddress: r.cfg.Advertise,
		Leadership: *r.lead.now.Load(), LeaderID: string(id),
		Term: r.logs.Term(), AppliedIndex: applied, CommitIndex: r.raftNode().CommitIndex(),
		FirstLog: first, LastLog: last, Version: version, Connections: r.layer.Connections(),
		Entries: r.batcher.counts.entries.Load(), Commands: r.batcher.counts.commands.Load(),
	}
	for _, m := range r.servers() {
		if m.ID == id {
			s.LeaderAddress = string(m.Address) // raft uses ids as addresses (link.ByID)
		}
		s.Members = append(s.Members, Member{ID: string(m.ID), RaftAddress: string(m.Address), Voter: m.Suffrage == raft.Voter})
	}
	if one, ok := r.snapshots.Newest(); ok {
		s.Snapshot = SnapshotStatus{Index: one.Index, Term: one.Term, Size: one.Size, Taken: time.UnixMilli(one.TakenUnixMS)}
	}
	if err := r.checkHealthy(); err != nil {
		s.Fatal = err.Error()
	}
	return s
}
