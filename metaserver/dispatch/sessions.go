package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// sessionPage bounds the client sessions that are read from one database snapshot.
	sessionPage = 1000
	// maxExpiries bounds the idle client sessions that one check expires. The rest wait for the next check.
	maxExpiries = 1000
	// expiryLanes bounds the concurrent Raft proposals that expire client sessions.
	expiryLanes = 16
)

// idle holds a client session's activity counters from the previous idle check.
type idle struct {
	highest, uses uint64
	// rounds counts the consecutive checks in which the client session showed no activity.
	rounds int
}

// planExpiry compares the open sessions with seen, the observations of earlier rounds. It
// returns the sessions to end: those that were idle for the given number of rounds. next is
// the value of seen for the following round.
func planExpiry(seen map[protocol.ID]idle, now []state.SessionInfo, rounds int) (next map[protocol.ID]idle, expire []state.SessionInfo) {
	next = make(map[protocol.ID]idle, len(now))
	for _, s := range now {
		was, known := seen[s.Session]
		is := idle{highest: s.Highest, uses: s.Uses}
		if known && was.highest == is.highest && was.uses == is.uses {
			is.rounds = was.rounds + 1
		}
		next[s.Session] = is
		if is.rounds >= rounds && len(expire) < maxExpiries {
			expire = append(expire, s)
		}
	}
	return next, expire
}

// listPage returns up to limit client sessions or block holds whose ids are above after.
type listPage func(r state.Reader, after protocol.ID, limit int) ([]state.SessionInfo, error)

func (l *leading) expireIdleSessions(ctx context.Context) {
	l.expireIdle(ctx, "sessions", state.Sessions, l.expireSession)
}

// expireIdle periodically checks the client sessions or block leases (holds) that list returns, and calls end for the
// idle ones.
func (l *leading) expireIdle(ctx context.Context, what string, list listPage, end func(context.Context, state.SessionInfo)) {
	t := l.cfg.Timing
	round := max(t.SessionIdle/time.Duration(t.SessionRounds), time.Millisecond)
	var seen map[protocol.ID]idle
	for {
		now, err := l.listAll(ctx, list)
		if err == nil {
			var expire []state.SessionInfo
			seen, expire = planExpiry(seen, now, t.SessionRounds)
			expireEach(ctx, expire, end)
		}
		l.logFailure(ctx, what, err)
		if !sleep.For(ctx, round) {
			return
		}
	}
}

// listAll collects all results of list, reading each batch from a fresh database snapshot.
func (l *leading) listAll(ctx context.Context, list listPage) ([]state.SessionInfo, error) {
	var all []state.SessionInfo
	var after protocol.ID
	for len(all) < max(protocol.MaxSessions, protocol.MaxHolds)+sessionPage {
		var page []state.SessionInfo
		err := l.readUnlessRolledBack(ctx, func(r state.Reader) (err error) {
			page, err = list(r, after, sessionPage)
			return err
		})
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if len(page) < sessionPage {
			break
		}
		after = page[len(page)-1].Session
	}
	return all, nil
}

// expireEach calls end for each idle client session or block lease, with bounded concurrency. Each command carries the
// observed activity counters, so the state machine keeps any entry that has been used since.
func expireEach(ctx context.Context, sessions []state.SessionInfo, end func(context.Context, state.SessionInfo)) {
	lanes := make(chan struct{}, expiryLanes)
	var all sync.WaitGroup
	defer all.Wait()
	for _, s := range sessions {
		select {
		case lanes <- struct{}{}:
		case <-ctx.Done():
			return
		}
		all.Go(func() {
			defer func() { <-lanes }()
			end(ctx, s)
		})
	}
}

func (l *leading) expireSession(ctx context.Context, s state.SessionInfo) {
	_, err := l.propose(ctx, &record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{
		Session: s.Session[:], Expire: true, IfHighest: s.Highest, IfUses: s.Uses,
	}}})
	switch protocol.KindOf(err) {
	case 0:
		l.metrics.expired.Inc()
		l.WakeLoops()
	case protocol.Changed, protocol.SessionExpired, protocol.NotFound:
		// The session was used or closed meanwhile, which the next round will see.
	default:
		l.logFailure(ctx, "expire session", err)
	}
}
