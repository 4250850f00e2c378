package replica

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/wait"
)

// After twelve failed calls in a row, raft would pause for ten seconds.
func TestCallsWaitForAFollowerThatIsAway(t *testing.T) {
	g := newGroup(t, 3, electsByItself)
	leader := g.leader()
	away := g.others(leader)[0]
	away.stop()
	g.put("a", "1")
	read := func() (c calls) {
		leader.followers.updateCalls(raft.ServerID(away.id), func(now *calls) { c = *now })
		return c
	}
	wait.Until(t, "calls of both kinds have failed", func() bool { return read().hasFailed && read().hasFailedHeartbeat })
	// One more call may have been on its way.
	tries := map[time.Time]bool{}
	for heartbeats := map[time.Time]bool{}; len(heartbeats) < 5; {
		wait.Until(t, "another heartbeat begins", func() bool { return !heartbeats[read().heartbeatAt] })
		heartbeats[read().heartbeatAt], tries[read().confirmedAt] = true, true
	}
	if len(tries) > 2 {
		t.Errorf("%d calls with entries went to a follower that is away", len(tries))
	}
	away.start()
	g.checkSameState()
}

// Raft takes a local answer as a contact, and as an acknowledgement if the call has entries.
func TestOnlyRepetitionsAreAnsweredLocally(t *testing.T) {
	const pace = time.Minute
	type request = raft.AppendEntriesRequest
	for name, c := range map[string]struct {
		change func(*request, *calls)
		want   bool
	}{
		"nothing new":          {func(*request, *calls) {}, true},
		"a later commit":       {func(q *request, _ *calls) { q.LeaderCommitIndex++ }, false},
		"a later term":         {func(q *request, _ *calls) { q.Term++ }, false},
		"the last entry again": {func(q *request, _ *calls) { q.PrevLogEntry, q.Entries = 8, []*raft.Log{{Index: 9}} }, false},
		"a heartbeat":          {func(q *request, c *calls) { *q, c.confirmed = request{Term: 2}, news{term: 2} }, false},
		"a silent follower":    {func(_ *request, c *calls) { c.respondedAt = c.respondedAt.Add(-pace / 2) }, false},
		"an old confirmation":  {func(_ *request, c *calls) { c.confirmedAt = c.confirmedAt.Add(-repeatEvery * pace) }, false},
	} {
		r, q := &Replica{cfg: Config{Pace: pace}}, &request{Term: 2, PrevLogEntry: 9, LeaderCommitIndex: 8}
		r.followers.updateCalls("follower", func(last *calls) {
			*last = calls{confirmed: newsOf(q), confirmedAt: time.Now(), respondedAt: time.Now()}
			c.change(q, last)
		})
		if got := r.isRepetition("follower", q); got != c.want {
			t.Errorf("%s: answered locally is %v", name, got)
		}
		if r.followers.forgetConfirmations(); r.isRepetition("follower", q) {
			t.Errorf("%s: answered locally before a transfer of leadership", name)
		}
	}
}
