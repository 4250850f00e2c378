package dispatch

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// A client that opens sessions and abandons them must not prevent other clients from
// opening theirs. When the limit is reached, sessions that were never used are ended at
// once. When more than three quarters of the limit are open, sessions that were idle for a
// moment are ended too. If all are in use, those of the client that has the most are ended. A client whose
// session was ended in this way opens another one, and nothing that it does is lost or done twice.

const (
	// evictionThreshold is how many client sessions may be open before idle ones are evicted.
	evictionThreshold = protocol.MaxSessions / 4 * 3
	// evictionBatch bounds the client sessions that are evicted at once.
	evictionBatch = 256
	// fairSessions is a client's fair share of sessions, which it keeps even when other clients cannot open any.
	fairSessions = protocol.MaxSessions / 16
	// evictionInterval is the pause between two checks for idle sessions while more than
	// evictionThreshold are open. A session that was idle in evictionIdleChecks checks in a row is
	// ended.
	evictionInterval   = 5 * time.Second
	evictionIdleChecks = 3
)

// sessionEvictor lets one request at a time evict client sessions.
type sessionEvictor struct {
	turn chan struct{}
	// made counts the evictions.
	made *atomic.Uint64
}

func newSessionEvictor() sessionEvictor {
	return sessionEvictor{turn: make(chan struct{}, 1), made: new(atomic.Uint64)}
}

// EndSomeSessions ends sessions that were never used for a request, the oldest first. If there are none, it
// ends sessions of the client that has the most. It returns Busy if no client has more than fairSessions, and
// NotLeader if this server is not the leader.
func (d *Dispatcher) EndSomeSessions(ctx context.Context) error {
	l := d.leading.Load()
	if l == nil {
		return protocol.Errorf(protocol.NotLeader, "only the leader closes idle sessions")
	}
	made := l.evictor.made.Load()
	select {
	case l.evictor.turn <- struct{}{}:
		defer func() { <-l.evictor.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.evictor.made.Load() != made {
		return nil
	}
	open, err := l.listAll(ctx, state.Sessions)
	if err != nil {
		return err
	}
	ended := planUnused(open)
	if len(ended) == 0 {
		ended = planCrowding(open)
	}
	if len(ended) == 0 {
		return protocol.Errorf(protocol.Busy,
			"%d client sessions are open, which is the limit, and all are in use; nothing was done; try again: idle ones expire within %v",
			len(open), (evictionIdleChecks+1)*evictionInterval)
	}
	expireEach(ctx, ended, l.expireSession)
	l.evictor.made.Add(1)
	return ctx.Err()
}

// planUnused selects client sessions that were never used, for eviction.
func planUnused(open []state.SessionInfo) []state.SessionInfo {
	unused := slices.DeleteFunc(slices.Clone(open), func(s state.SessionInfo) bool { return s.Highest > 0 || s.Uses > 0 })
	slices.SortFunc(unused, func(a, b state.SessionInfo) int { return a.Opened.Compare(b.Opened) })
	return unused[:min(len(unused), evictionBatch)]
}

// planCrowding selects sessions to evict from the client that has the most, if it has more than fairSessions. It
// prefers sessions without a staged upload, and the least recently used.
//
// Client sessions opened before feature level 2 have no recorded owner, and may belong to many clients. They are
// evicted only if no known client has too many sessions, and never during a staged upload.
func planCrowding(open []state.SessionInfo) []state.SessionInfo {
	of, most := map[string]int{}, ""
	for _, s := range open {
		if s.Owner == "" {
			continue
		}
		if of[s.Owner]++; of[s.Owner] > of[most] || of[s.Owner] == of[most] && s.Owner < most {
			most = s.Owner
		}
	}
	if of[most] <= fairSessions {
		most = ""
	}
	theirs := slices.DeleteFunc(slices.Clone(open), func(s state.SessionInfo) bool { return s.Owner != most || most == "" && !s.NoneUploading })
	if len(theirs) <= fairSessions {
		return nil
	}
	uploads := func(s state.SessionInfo) int {
		if s.NoneUploading {
			return 0
		}
		return 1
	}
	slices.SortFunc(theirs, func(a, b state.SessionInfo) int {
		return cmp.Or(cmp.Compare(uploads(a), uploads(b)), cmp.Compare(a.RenewedUnixMs, b.RenewedUnixMs), a.Opened.Compare(b.Opened))
	})
	return theirs[:min(len(theirs)-fairSessions, evictionBatch)]
}

// makeRoom ends idle sessions while more than evictionThreshold are open.
func (l *leading) makeRoom(ctx context.Context) {
	var seen map[protocol.ID]idle
	for sleep.ToTick(ctx, evictionInterval) {
		count := 0
		err := l.readUnlessRolledBack(ctx, func(r state.Reader) error {
			cluster, err := state.ClusterRow(r)
			count = int(cluster.GetCounters().GetSessions())
			return err
		})
		if err == nil && count <= evictionThreshold {
			seen = nil
			continue
		}
		var open, resting []state.SessionInfo
		if err == nil {
			open, err = l.listAll(ctx, state.Sessions)
		}
		if err == nil {
			seen, resting = planExpiry(seen, open, evictionIdleChecks)
			expireEach(ctx, planRoom(resting, len(open)-evictionThreshold), l.expireSession)
		}
		l.logFailure(ctx, "space for sessions", err)
	}
}

// planRoom selects up to n idle client sessions to evict, skipping those with a staged upload in progress.
func planRoom(resting []state.SessionInfo, n int) []state.SessionInfo {
	resting = slices.DeleteFunc(resting, func(s state.SessionInfo) bool { return !s.NoneUploading })
	return resting[:min(len(resting), max(n, 0))]
}
