package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state"
)

// Raft needs only the connections that a leader has already made. So a leader behind a wrong firewall rule would stay,
// although no client reaches it. And its heartbeats are small, so it would stay although no entry arrives. Therefore every
// voter checks regularly whether new connections and large packets work in both directions between it and each other
// voter (link.Layer.CheckBothWays). It is cut off if those with which they work are no quorum, together with itself. So
// one broken follower of three cuts off only itself. Clients have no say in this: they use a relay (package relay).
//
//   - After one failed check, the member is not given leadership.
//   - After cutOffChecks, it gives leadership up, and lets the others go first in elections. A link that loses a share of
//     its packets passes some checks, so the count ends only after as many good checks in a row.
//
// If only the link between the leader and one follower is broken, that follower's machine cannot serve. So the leader also
// hands over to a voter that has reached all others for steadyChecks checks, if it has itself failed cutOffChecks in a row.
// There is no such voter if the follower is down, or broken or lossy towards everybody.
//
// If a fault affects all members, they report that before their leader acts, and it stays. None of this bears on safety.
const (
	// A check begins every reachEvery times Pace.
	reachEvery   = 3
	cutOffChecks = 4
	steadyChecks = 2 * cutOffChecks
	// A member that is cut off asks for votes only when it has heard no leader for yieldFor times ElectionTimeout. It must
	// ask in the end, because it may have the only log that can win.
	yieldFor = 5
)

// reach tracks whether this member is cut off.
type reach struct {
	// checking is held during a check, and permanently after Close. It guards began and unsteady.
	checking sync.Mutex
	began    time.Time
	// unsteady is how many more checks must miss no voter before reachesAll is set.
	unsteady int
	// stalled has, for each voter, how many checks in a row have stalled.
	stalled atomic.Pointer[map[raft.ServerID]int]
	// failed is nil if the last checks have found a quorum.
	failed atomic.Pointer[failedChecks]
	// partial is set on a leader whose last check has missed a voter, while another member reaches all.
	partial atomic.Pointer[failedChecks]
	// reachesAll is set if the last checks have missed no voter.
	reachesAll atomic.Bool
}

// failedChecks counts the checks that have failed, and describes the last one.
type failedChecks struct {
	// passed counts the checks since the last failed one.
	count, passed int
	why           string
	// lead is this member's leadership when the check began.
	lead Leadership
	// better is a voter that reaches all others, if one is known.
	better raft.Server
	// lastIndex is the end of the log. isStuck is set if what the log had at the check before is still not committed.
	lastIndex uint64
	isStuck   bool
}

func (f *failedChecks) isLasting() bool { return f != nil && f.count >= cutOffChecks }

// isCurrent reports whether the last check has failed.
func (f *failedChecks) isCurrent() bool { return f != nil && f.passed == 0 }

// followedBy returns the series with one more failed check.
func (f *failedChecks) followedBy(next failedChecks, committed uint64) *failedChecks {
	next.count = 1
	if f != nil {
		next.count += f.count
		next.isStuck = f.lastIndex > committed
	}
	return &next
}

// afterPass returns the series after a good check, or nil if that ends it.
func (f *failedChecks) afterPass() *failedChecks {
	if f == nil || f.passed+1 >= cutOffChecks {
		return nil
	}
	next := *f
	next.passed++
	return &next
}

// watchReach starts a check if one is due.
func (r *Replica) watchReach() {
	w := &r.watcher.reach
	if r.checkServing() != nil || !w.checking.TryLock() {
		return
	}
	if time.Since(w.began) < reachEvery*r.cfg.Pace {
		w.checking.Unlock()
		return
	}
	w.began = time.Now()
	go func() {
		defer w.checking.Unlock()
		r.updateReach()
	}()
}

func (r *Replica) updateReach() {
	w, voters := &r.watcher.reach, votersOf(r.servers())
	check := failedChecks{lead: *r.lead.now.Load()}
	remote := slices.DeleteFunc(slices.Clone(voters), func(s raft.Server) bool {
		return string(s.ID) == r.id || r.cfg.elector.runs(string(s.ID))
	})
	if !hasServer(voters, r.id) {
		remote = nil
	}
	reached, err := r.checkLinks(remote)
	w.unsteady = max(w.unsteady-1, 0)
	failed := w.failed.Load().afterPass()
	var partial *failedChecks
	if err != nil {
		w.unsteady = steadyChecks
		committed := r.raftNode().CommitIndex()
		check.lastIndex = r.raftNode().LastIndex()
		check.why = err.Error()
		if !errors.Is(err, advice.ErrStalled) {
			check.why += "; check the firewalls, the routes and the MTU between these machines"
		}
		check.better = r.findBetterConnected(reached)
		if missed := len(remote) - len(reached); len(voters)-missed <= len(voters)/2 {
			failed = w.failed.Load().followedBy(check, committed)
		}
		if check.better.ID != "" {
			partial = w.partial.Load().followedBy(check, committed)
		}
	}
	w.reachesAll.Store(w.unsteady == 0 && len(remote) > 0)
	w.partial.Store(partial)
	switch before := w.failed.Swap(failed); {
	case failed.isLasting() && !before.isLasting():
		r.cfg.Logger.Warn("this member and most others cannot connect to each other, so it avoids leadership", "why", check.why)
	case before.isLasting() && failed == nil:
		r.cfg.Logger.Info("this member and a quorum can connect to each other again")
	}
}

// checkLinks returns the members with which new connections work in both directions, and the first error of the others.
func (r *Replica) checkLinks(members []raft.Server) (reached []raft.Server, err error) {
	results := make([]error, len(members))
	var checks sync.WaitGroup
	for i, s := range members {
		checks.Go(func() { results[i] = r.layer.CheckBothWays(context.Background(), string(s.ID)) })
	}
	checks.Wait()
	stalled := map[raft.ServerID]int{}
	for i, s := range members {
		if results[i] == nil {
			reached = append(reached, s)
		} else if errors.Is(results[i], advice.ErrStalled) {
			stalled[s.ID] = r.countStalls(s.ID) + 1
		}
	}
	r.watcher.reach.stalled.Store(&stalled)
	return reached, cmp.Or(results...)
}

// checkStalls returns advice.ErrStalled if the checks of the link to a voter keep stalling.
func (r *Replica) checkStalls(id string) error {
	if r.countStalls(raft.ServerID(id)) >= cutOffChecks {
		return advice.ErrStalled
	}
	return nil
}

func (r *Replica) countStalls(id raft.ServerID) int {
	if stalled := r.watcher.reach.stalled.Load(); stalled != nil {
		return (*stalled)[id]
	}
	return 0
}

// findBetterConnected returns, on a leader, one of the voters that reaches all others and is fit to lead. Otherwise it
// returns the zero Server.
func (r *Replica) findBetterConnected(voters []raft.Server) raft.Server {
	if now := r.watcher.room.now.Load(); now != nil {
		for _, s := range voters {
			if n := now.others[string(s.ID)]; n.ReachesAll && n.missed == 0 && n.Level == link.Enough && n.Sync < slowSync {
				return s
			}
		}
	}
	return raft.Server{}
}

// yieldsElection reports whether this member should leave an election to the others for now.
func (r *Replica) yieldsElection() bool {
	return r.watcher.reach.failed.Load().isLasting() && time.Since(r.raftNode().LastContact()) < yieldFor*r.cfg.ElectionTimeout
}

// portsOf returns the addresses of a member's client and admin ports, if the metadata has them.
func (r *Replica) portsOf(id string) []string {
	v, err := r.states.view()
	if err != nil {
		return nil
	}
	defer func() { _ = v.Close() }()
	rows, _ := state.MetaMembers(v)
	for _, m := range rows {
		if m.GetId() == id {
			return slices.DeleteFunc([]string{m.GetClientAddress(), m.GetAdminAddress()}, func(a string) bool { return a == "" })
		}
	}
	return nil
}
