package replica

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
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
// elect a leader without waiting for a timeout if a majority runs in this process. While all voters belong to it, a pause
// of the process causes no election (together.go).
func OnOneMachine() Config { return Config{elector: &elector{siblings: map[string]sibling{}}} }

// dueChecks is how many checks in a row must choose a member before it begins an election. A
// check reads the members one after the other, so a single one can miss a leader that hands
// over.
const dueChecks = 3

// soleVoterChecks is for how many consecutive checks (one Config.Pace in total) a sole voter must hear from no leader
// before it starts an election. Its folder may be a copy from before the group grew. The real leader needs time to
// update it; otherwise it would elect itself and commit a diverging log.
const soleVoterChecks = checksPerPace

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
	working, hasMutedLeader := r.cfg.elector.listWorking(r, voters)
	needed := streak(dueChecks)
	if hasMutedLeader {
		needed = cutOffChecks // Its disk may only be late.
	}
	isChosen := w.chosen.reaches(needed, chooseWinner(working, voters) == r)
	if w.lonely++; len(voters) != 1 || !hasServer(voters, r.id) || time.Since(node.LastContact()) < r.cfg.Pace {
		w.lonely = 0
	}
	// The bootstrap begins term 1, so a group in that term has never had a leader.
	founds := w.lonely > 0 && r.logs.Term() <= 1
	return founds || w.lonely >= soleVoterChecks || isChosen
}

// campaign makes this member a candidate, unless raft is busy or is being replaced.
func (r *Replica) campaign() { r.useTransport((*link.Transport).Campaign) }

// stepDown makes this member a follower in term that knows no leader, unless raft is busy or is being replaced.
func (r *Replica) stepDown(term uint64) {
	r.useTransport(func(t *link.Transport) { t.StepDown(term) })
}

func (r *Replica) useTransport(use func(*link.Transport)) {
	if !r.engine.mu.TryLock() {
		return
	}
	defer r.engine.mu.Unlock()
	use(r.engine.transport)
}

// elector tracks the members that run in one process. Like a timeout, it only decides when an election starts. A nil
// elector has no members.
type elector struct {
	mu      sync.Mutex
	running []*Replica
	// siblings has, by id, all members that have belonged to this process. It is nil if the timeouts are fixed.
	siblings map[string]sibling
}

// sibling says whether a response of a member may have come from this process.
type sibling struct {
	// ports counts its open ports, of which a duplicate has one too. changed is when one was last opened or closed.
	ports   int
	changed time.Time
}

func (e *elector) mayLengthenTimeouts() bool { return e != nil && e.siblings != nil }

func (e *elector) addSiblings(ids ...string) {
	if !e.mayLengthenTimeouts() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range ids {
		if _, isKnown := e.siblings[id]; !isKnown {
			e.siblings[id] = sibling{}
		}
	}
}

// countPort is called with 1 before a member's port opens, and with -1 after it has closed.
func (e *elector) countPort(id string, change int) {
	if !e.mayLengthenTimeouts() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.siblings[id] = sibling{ports: e.siblings[id].ports + change, changed: time.Now()}
}

// isElsewhere reports whether a member belongs to another process. A disk may have moved to another machine with its
// member, which then responds although its port here is closed.
func (e *elector) isElsewhere(id string, p peer) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, isKnown := e.siblings[id]
	responds := p.isHeard() && p.callErr == nil && p.calledAt.After(s.changed)
	return !isKnown || s.ports == 0 && responds
}

func (e *elector) listRunning() []*Replica {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.running)
}

// wakeAll ends the rest of the members, because one of them is in trouble.
func (e *elector) wakeAll() {
	for _, r := range e.listRunning() {
		r.lead.wake()
	}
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

// find returns a member if it runs in this process, and else nil.
func (e *elector) find(id string) *Replica {
	for _, r := range e.listRunning() {
		if r.id == id {
			return r
		}
	}
	return nil
}

func (e *elector) runs(id string) bool { return e.find(id) != nil }

// listWorking returns the voters of asker's cluster that run in this process and take part in their group. It never waits
// for a disk.
func (e *elector) listWorking(asker *Replica, voters []raft.Server) (working []*Replica, hasMutedLeader bool) {
	for _, r := range e.listRunning() {
		switch {
		case r.Cluster() != asker.Cluster() || !hasServer(voters, r.id) || r.checkHealthy() != nil:
		case r.layer.IsMuted():
			hasMutedLeader = hasMutedLeader || r.raftNode().State() == raft.Leader
		default:
			working = append(working, r)
		}
	}
	return working, hasMutedLeader
}

// chooseWinner returns the working voter that would win an election. It returns nil if one of them leads, or if they are
// no majority.
func chooseWinner(working []*Replica, voters []raft.Server) *Replica {
	var all []contender
	for _, r := range working {
		c := contender{Replica: r, state: r.raftNode().State()}
		if c.state == raft.Leader {
			return nil
		}
		c.index, c.term = r.logs.LastPosition()
		if hasServer(votersOf(r.servers()), r.id) { // Otherwise it does not campaign.
			all = append(all, c)
		}
	}
	if len(working) <= len(voters)/2 || len(all) == 0 {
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
