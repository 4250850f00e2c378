package metaserver

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/state"
)

// contacts tracks which other members are reachable. Leaders and followers both probe each member periodically. The
// result is displayed, and says when a spare should replace a member.
type contacts struct {
	mu sync.Mutex
	of map[string]contact
}

type contact struct {
	// answered is the time of the last response, or the time when the member was added. It is zero if the member has
	// been unreachable since before this server started.
	answered time.Time
	misses   int
	// why is the reason that the last probe failed (dispatch.WhySilent).
	why string
	// firstMiss is read from the monotonic clock. isAway is set once the cluster's away time has passed since then.
	firstMiss time.Time
	isAway    bool
}

const (
	// contactEvery is the interval between rounds of probing the other members. contactTimeout bounds one probe.
	contactEvery   = time.Second
	contactTimeout = 2 * time.Second
	// silentMisses is how many probes in a row must fail before a member counts as unreachable. One may fail during a
	// restart.
	silentMisses = 2
)

// watchContacts probes the other members until ctx ends.
func (s *Server) watchContacts(ctx context.Context) {
	for {
		s.askMembers(ctx)
		if !sleep.For(ctx, contactEvery) {
			return
		}
	}
}

func (s *Server) askMembers(ctx context.Context) {
	asked, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	before := s.contacts.lastRound()
	var mu sync.Mutex
	var asking sync.WaitGroup
	now := map[string]contact{}
	for _, m := range s.replica.Status().Members {
		if m.ID == s.ID() {
			continue
		}
		asking.Go(func() {
			c, seen := before[m.ID]
			if !seen && before != nil {
				c.answered = s.cfg.now()
			}
			if err := s.replica.CheckAnswers(asked, m.ID); err == nil {
				c = contact{answered: s.cfg.now()}
			} else {
				c.misses, c.why = c.misses+1, dispatch.WhySilent(err)
				if c.misses == 1 {
					c.firstMiss = time.Now()
				}
				c.isAway = s.isAwayAfter(time.Since(c.firstMiss))
			}
			mu.Lock()
			defer mu.Unlock()
			now[m.ID] = c
		})
	}
	asking.Wait()
	for _, c := range now {
		if c.misses > 0 {
			s.failIfSuperseded(ctx)
			break
		}
	}
	s.contacts.mu.Lock()
	defer s.contacts.mu.Unlock()
	s.contacts.of = now
}

func (s *Server) isAwayAfter(silence time.Duration) bool {
	row, err := readStale(s.replica, state.ClusterRow)
	return err == nil && silence >= health.AwayAfter(row.GetSettings())
}

// lastRound returns the results of the latest round of probes. The returned map is immutable.
func (c *contacts) lastRound() map[string]contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of
}

// silent returns the members that do not respond.
func (c *contacts) silent() map[string]api.Silence {
	out := map[string]api.Silence{}
	for id, one := range c.lastRound() {
		if one.misses >= silentMisses {
			out[id] = api.Silence{Since: one.answered, Why: one.why, Away: one.isAway}
		}
	}
	return out
}
