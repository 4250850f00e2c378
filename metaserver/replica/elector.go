package replica

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// InOneProcess returns the settings for a group whose members all run in one process, as in
// tests. Give every member a copy of the same value.
//
// A busy machine stalls such a process for a second or two, so the timeouts are long, and a stall triggers no election.
// Instead, the members inspect each other in memory: if the leader has stopped, one of them starts an election at once.
// A running leader that has lost its majority steps down only after the timeout.
func InOneProcess() Config {
	const timeout = 5 * time.Second
	return Config{
		HeartbeatTimeout: timeout, LeaderLeaseTimeout: timeout, Pace: 300 * time.Millisecond,
		CacheBytes: 8 << 20, elector: &elector{},
	}
}

// OnOneMachine returns the Config to share among the members in one process, when other members may run elsewhere. They
// use the default election timeouts, but elect a leader without waiting for them if a majority runs in this process.
func OnOneMachine() Config { return Config{elector: &elector{}} }

// dueChecks is how many checks in a row must choose a member before it begins an election. A
// check reads the members one after the other, so a single one can miss a leader that hands
// over.
const dueChecks = 3

// soleVoterChecks is for how many consecutive checks (one Config.Pace in total) a sole voter must hear from no leader
// before it starts an election. Its folder may be a copy from before the group grew. The real leader needs time to
// update it; otherwise it would elect itself and commit a diverging log.
const soleVoterChecks = 10

// watchElection starts an election before raft's timeout, if it is already clear that there is no leader.
func (r *Replica) watchElection() {
	if r.isElectionDue() {
		r.campaign()
	}
}

// isElectionDue runs one periodic check, and reports whether this follower should start an election before raft's
// timeout.
func (r *Replica) isElectionDue() bool {
	w, node := &r.watcher, r.raftNode()
	if node.State() != raft.Follower || r.checkServing() != nil {
		w.chosen, w.lonely = 0, 0
		return false
	}
	voters := votersOf(r.servers())
	if w.chosen++; r.cfg.elector.choose(r, voters) != r {
		w.chosen = 0
	}
	if w.lonely++; len(voters) != 1 || !hasServer(voters, r.id) || time.Since(node.LastContact()) < r.cfg.Pace {
		w.lonely = 0
	}
	// The bootstrap begins term 1, so a group in that term has never had a leader.
	founds := w.lonely > 0 && r.logs.Term() <= 1
	return founds || w.lonely >= soleVoterChecks || w.chosen >= dueChecks
}

// campaign makes this member a candidate, unless raft is busy or is being replaced.
func (r *Replica) campaign() {
	if !r.engine.mu.TryLock() {
		return
	}
	defer r.engine.mu.Unlock()
	r.engine.transport.Campaign()
}

// elector tracks the members that run in one process. Like a timeout, it only decides when an election starts. A nil
// elector has no members.
type elector struct {
	mu      sync.Mutex
	running []*Replica
}

func (e *elector) add(r *Replica) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.running = append(e.running, r)
}

func (e *elector) remove(r *Replica) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.running = slices.DeleteFunc(e.running, func(other *Replica) bool { return other == r })
}

// runs reports whether a member runs in this process.
func (e *elector) runs(id string) bool {
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.running, func(r *Replica) bool { return r.id == id })
}

// choose returns the voter of asker's cluster that would win an election. It returns nil if one
// of them leads, or if no majority runs.
func (e *elector) choose(asker *Replica, voters []raft.Server) *Replica {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var all []contender
	for _, r := range e.running {
		if r.Cluster() != asker.Cluster() || !hasServer(voters, r.id) || r.checkHealthy() != nil {
			continue
		}
		c := contender{Replica: r, state: r.raftNode().State()}
		if c.state == raft.Leader {
			return nil
		}
		c.index, c.term = r.lastEntry()
		all = append(all, c)
	}
	if len(all) <= len(voters)/2 {
		return nil
	}
	// Among equal logs a candidate comes first, so that nobody disturbs its election.
	return slices.MaxFunc(all, func(a, b contender) int {
		return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.index, b.index), cmp.Compare(a.rank(), b.rank()))
	}).Replica
}

// contender is a running voter with the last entry of its log.
type contender struct {
	*Replica
	state       raft.RaftState
	index, term uint64
}

// rank breaks ties between voters with equal logs: a current Raft candidate wins, then the voter with the highest term.
// A voter with a lower term would campaign in a term in which its peers may already have voted.
func (c contender) rank() uint64 {
	if c.state == raft.Candidate {
		return ^uint64(0)
	}
	return c.logs.Term()
}

// lastEntry returns the last entry of the log, or that of the snapshot if the log is empty.
func (r *Replica) lastEntry() (index, term uint64) {
	var l raft.Log
	if last, _ := r.logs.LastIndex(); last > 0 && r.logs.GetLog(last, &l) == nil {
		return l.Index, l.Term
	}
	newest, _ := r.snapshots.Newest()
	return newest.Index, newest.Term
}
