package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// The watcher's checks are most of what wakes an idle process. A group whose voters all work in this process has no
// election to begin and no leadership to give up, so while nothing is written its members rest: they check once per
// Config.Pace. The free space then matters only to the next proposal, which has it measured first.

// rest is the state of that decision.
type rest struct {
	active atomic.Bool
	// lastLog is the log's last entry at the previous check. Only the goroutine of leadership uses it.
	lastLog uint64
}

// checkInterval returns the interval between the watcher's checks from now on.
func (r *Replica) checkInterval() time.Duration {
	w, last, room := &r.watcher.rest, r.raftNode().LastIndex(), r.watcher.room.now.Load()
	hasSpace := room != nil && room.own.Level == link.Enough && time.Since(room.measured) < 2*r.cfg.Pace
	rests := last == w.lastLog && hasSpace && r.isGroupCalm()
	w.lastLog = last
	w.active.Store(rests)
	if rests {
		return r.cfg.Pace
	}
	return r.lead.poll
}

// isGroupCalm reports whether this process has a leader and all voters, and none of them is busy or in trouble.
func (r *Replica) isGroupCalm() bool {
	servers := r.servers()
	if len(servers) == 1 {
		return r.lead.now.Load().Leader
	}
	voters, leaders := votersOf(servers), 0
	working, _ := r.cfg.elector.listWorking(r, voters)
	for _, m := range working {
		refusal, _ := m.watcher.handovers.state()
		if refusal != "" || m.logs.Stalled() > 0 || !m.batcher.isIdle() {
			return false
		}
		if m.lead.now.Load().Leader {
			leaders++
		}
	}
	return r.engine.hasLongTimeouts.Load() && len(working) == len(voters) && leaders == 1
}

// refreshRoom makes the free space of a resting member as recent as that of any other. A slow disk delays the caller by
// at most one usual interval.
func (r *Replica) refreshRoom(ctx context.Context) {
	room := r.watcher.room.now.Load()
	if !r.watcher.rest.active.Load() || room == nil || time.Since(room.measured) < r.lead.poll {
		return
	}
	r.watchRoom()
	limit := time.NewTimer(r.lead.poll)
	defer limit.Stop()
	select {
	case <-room.replaced:
	case <-limit.C:
	case <-ctx.Done():
	}
}
