package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/state"
)

// Raft needs only the connections that a leader has already made. So a leader behind a wrong firewall rule would stay,
// although no client reaches it. Therefore every voter checks regularly whether new connections work in both directions
// between it and each other voter (link.Layer.CheckBothWays). It is cut off if those with which they work are no quorum,
// together with itself. So one broken follower of three cuts off only itself.
//
//   - After one failed check, the member is not given leadership.
//   - After cutOffChecks in a row, it hands leadership over, and lets the others go first in elections.
//
// If a fault affects all members, they report that before their leader acts, and it stays. None of this bears on safety.
const (
	// A check begins every reachEvery times Pace.
	reachEvery   = 3
	cutOffChecks = 4
	// A member that is cut off asks for votes only when it has heard no leader for yieldFor times ElectionTimeout. It must
	// ask in the end, because it may have the only log that can win.
	yieldFor = 5
)

// reach tracks whether this member is cut off.
type reach struct {
	// checking is held during a check, and permanently after Close. It guards began.
	checking sync.Mutex
	began    time.Time
	// failed is nil if the last check has succeeded.
	failed atomic.Pointer[failedChecks]
}

// failedChecks counts the checks that have failed in a row, and describes the last one.
type failedChecks struct {
	count int
	why   string
	// lead is this member's leadership when the check began.
	lead Leadership
}

func (f *failedChecks) isLasting() bool { return f != nil && f.count >= cutOffChecks }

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
	w := &r.watcher.reach
	before, lead := w.failed.Load(), *r.lead.now.Load()
	err := r.checkReach()
	if err == nil {
		if before.isLasting() {
			r.cfg.Logger.Info("this member and a quorum can connect to each other again")
		}
		w.failed.Store(nil)
		return
	}
	now := &failedChecks{count: 1, why: err.Error() + "; check the firewalls and routes between these machines", lead: lead}
	if before != nil {
		now.count += before.count
	}
	if now.count == cutOffChecks {
		r.cfg.Logger.Warn("this member and most others cannot connect to each other, so it avoids leadership", "why", now.why)
	}
	w.failed.Store(now)
}

// checkReach returns an error if this member is a voter that is cut off. Voters in its own process need no check.
func (r *Replica) checkReach() error {
	voters := votersOf(r.servers())
	remote := slices.DeleteFunc(slices.Clone(voters), func(s raft.Server) bool {
		return string(s.ID) == r.id || r.cfg.elector.runs(string(s.ID))
	})
	missing := len(voters)/2 + 1 - (len(voters) - len(remote))
	if missing <= 0 || !hasServer(voters, r.id) {
		return nil
	}
	results := make([]error, len(remote))
	var checks sync.WaitGroup
	for i, s := range remote {
		checks.Go(func() { results[i] = r.layer.CheckBothWays(context.Background(), string(s.ID)) })
	}
	checks.Wait()
	for _, err := range results {
		if err == nil {
			missing--
		}
	}
	if missing <= 0 {
		return nil
	}
	return cmp.Or(results...)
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
