package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// A leader hands leadership to a healthier member when
//
//   - its disk is full, or short of space while the others are a quorum with enough (room.go);
//   - new connections or large packets between it and others fail (reach.go);
//   - its disk is slow: every write waits for the leader's own sync, and raft's heartbeats
//     go on meanwhile, so nobody else would act;
//   - clients cannot reach it (ReportRefusal).
//
// Each member reports its fitness to lead, together with its free disk space. A member that has transferred leadership
// enters a cooldown, in which it is not given leadership again. So if all members are unhealthy, leadership stays where
// it is. Clocks only measure performance here. Raft decides who leads, as always.
const (
	// slowSync is how long a leader's syncs must take before it hands over. They must also
	// take slowFactor times as long as those of the next leader.
	slowSync   = 250 * time.Millisecond
	slowFactor = 5
	// That must last for slowFor times Pace, and for syncsAhead of those syncs. When a load slows all disks, the leader
	// knows of its own first: the others write each entry after it, and report later.
	slowFor    = 3
	syncsAhead = 2
	// After a leadership transfer, a member has a cooldown of handOverCooldown times ElectionTimeout. Between two attempts to
	// transfer, it waits for handOverRetry times Pace.
	handOverCooldown = 60
	handOverRetry    = 3
	// A leader that steps down is silent for stepDownFor times ElectionTimeout, which outlasts its lease.
	stepDownFor = 2
)

// handovers records this replica's leadership transfers.
type handovers struct {
	mu    sync.Mutex
	retry time.Time // when the next try may begin
	rest  time.Time // the end of the cooldown after a transfer
	count uint64
	last  string
	// refusal is why clients cannot reach this member. It is empty if they can.
	refusal string
	// slowerSince is since when this leader's disk has been much slower than another member's; zero if it is not.
	slowerSince time.Time
}

// trackSlowness returns for how long isSlower has been true.
func (h *handovers) trackSlowness(isSlower bool) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !isSlower {
		h.slowerSince = time.Time{}
		return 0
	}
	h.slowerSince = cmp.Or(h.slowerSince, time.Now())
	return time.Since(h.slowerSince)
}

// state returns why clients cannot reach this member, and whether it is in the cooldown after a leadership transfer.
func (h *handovers) state() (refusal string, resting bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.refusal, time.Now().Before(h.rest)
}

// readiness reports to a leader whether this member can take over leadership.
func (r *Replica) readiness() link.Readiness {
	refusal, resting := r.watcher.handovers.state()
	switch failed := r.watcher.reach.failed.Load(); {
	case refusal != "":
		return link.Refusing
	case failed.isCurrent(), failed.isLasting():
		return link.CutOff
	case resting:
		return link.Resting
	default:
		return link.Ready
	}
}

// ReportRefusal records why clients cannot reach this member. An empty reason means that
// they can. While they cannot, the member is not given leadership, and if it leads, it
// hands leadership over.
func (r *Replica) ReportRefusal(why string) {
	h := &r.watcher.handovers
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refusal = why
}

// LastHandover returns when and why this member last transferred leadership, for display, and how many times it has
// done so since it started.
func (r *Replica) LastHandover() (last string, count uint64) {
	h := &r.watcher.handovers
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last, h.count
}

// Fitness returns how long appends to the members' logs take, and when and why members have
// handed leadership over, by id. A member that does not lead knows only its own values. The
// maps must not be changed.
func (r *Replica) Fitness() (syncs map[string]time.Duration, handedOver map[string]string) {
	if now := r.watcher.room.now.Load(); now != nil {
		return now.syncs, now.notes
	}
	return nil, nil
}

// handOverIfUnfit hands leadership over if this member leads and another one can lead
// better. Only the goroutine that has locked room.measuring may call it.
func (r *Replica) handOverIfUnfit(own link.Room, now *rooms) {
	lead := *r.lead.now.Load()
	if !lead.Leader {
		r.watcher.handovers.trackSlowness(false)
		return
	}
	refusal, resting := r.watcher.handovers.state()
	failed := r.watcher.reach.failed.Load()
	if failed.isLasting() && failed.isCurrent() && failed.lead == lead {
		// A transfer that cannot succeed would only interrupt the clients that still have a connection. One report
		// is enough, because a voter that is not cut off reaches a quorum. If nobody reports, all may be cut off, and only
		// the cooldown keeps leadership from going round.
		best := r.findFittest(now.others, link.Ready, link.Resting)
		if best.known || best.silent && !resting {
			hasFailed := r.transferTo(best.server, failed.why)
			isOverdue := best.known && failed.count >= 2*cutOffChecks
			if hasFailed && (failed.isStuck || isOverdue) {
				r.stepDown(failed.why)
			}
			return
		}
	}
	if partial := r.watcher.reach.partial.Load(); partial.isLasting() && partial.lead == lead {
		r.transferTo(partial.better, partial.why)
		return
	}
	suitable := []link.Readiness{link.Ready}
	if own.Level == link.None {
		suitable = append(suitable, link.Resting)
	}
	if failed.isCurrent() {
		suitable = append(suitable, link.CutOff) // it is no worse than this one
	}
	best := r.findFittest(now.others, suitable...)
	isSlower := best.level <= own.Level && best.sync > 0 && own.Sync >= slowSync && own.Sync >= slowFactor*best.sync
	slowerFor := r.watcher.handovers.trackSlowness(isSlower)
	switch {
	case own.Level == link.None && best.known:
		r.transferTo(best.server, "its disk has no space for metadata")
	case resting:
	case own.Level == link.Short && now.refused == "" && best.known && best.level == link.Enough:
		r.transferTo(best.server, "its disk is short of space for metadata")
	case refusal != "" && (best.known || best.silent):
		r.transferTo(best.server, refusal)
	case slowerFor >= slowFor*r.cfg.Pace+syncsAhead*own.Sync:
		r.transferTo(best.server,
			fmt.Sprintf("its disk takes %v for each write of the log, that of %s %v",
				own.Sync.Round(time.Millisecond), best.server.ID, best.sync.Round(time.Microsecond)))
	}
}

// fittest is the voter to hand leadership to.
type fittest struct {
	server raft.Server
	// sync is how long an append to the voter's log takes; 0 if the voter has not reported
	// that.
	sync  time.Duration
	level link.Plenty
	// known is set if a suitable successor was found. silent is set if there are other voters but none has reported its
	// health recently, for example because this member has no file descriptor left to ask them. Raft then chooses the
	// next leader.
	known, silent bool
}

// findFittest returns the other voter with the best level of free space, and among those the one with the lowest fsync
// latency. It only considers voters whose disk is not full, and whose readiness is suitable. A voter that has not
// reported its latency comes last.
func (r *Replica) findFittest(others map[string]neighbour, suitable ...link.Readiness) (best fittest) {
	voters, heard := 0, 0
	for _, s := range r.servers() {
		if s.Suffrage != raft.Voter || string(s.ID) == r.id {
			continue
		}
		voters++
		n, told := others[string(s.ID)]
		if !told || time.Since(n.at) >= 5*r.cfg.HeartbeatTimeout {
			continue
		}
		heard++
		if n.Level == link.None || !slices.Contains(suitable, n.Readiness) {
			continue
		}
		isFaster := n.Sync > 0 && (best.sync == 0 || n.Sync < best.sync)
		if !best.known || n.Level < best.level || n.Level == best.level && isFaster {
			best = fittest{server: s, sync: n.Sync, level: n.Level, known: true}
		}
	}
	best.silent = voters > 0 && heard == 0
	return best
}

// avoidCutOff returns the next leader if raft must not choose it, because a voter is cut off. Otherwise it returns the
// zero Server.
func (r *Replica) avoidCutOff() raft.Server {
	if now := r.watcher.room.now.Load(); now != nil {
		for _, n := range now.others {
			if n.Readiness == link.CutOff {
				return r.findFittest(now.others, link.Ready, link.Resting).server
			}
		}
	}
	return raft.Server{}
}

func (r *Replica) beginTransfer(to raft.Server) raft.Future {
	if to.ID == "" {
		return r.raftNode().LeadershipTransfer()
	}
	return r.raftNode().LeadershipTransferToServer(to.ID, to.Address)
}

// transferTo gives leadership to another voter. With the zero Server, raft chooses one.
func (r *Replica) transferTo(to raft.Server, why string) (hasFailed bool) {
	h := &r.watcher.handovers
	h.mu.Lock()
	early := time.Now().Before(h.retry)
	if !early {
		h.retry = time.Now().Add(handOverRetry * r.cfg.Pace)
	}
	h.mu.Unlock()
	if early {
		return false
	}
	r.cfg.Logger.Warn("this member hands leadership over: "+why, "to", to.ID)
	if err := r.await(context.Background(), r.beginTransfer(to)); err != nil {
		r.cfg.Logger.Warn("leadership was not handed over", "error", err)
		return true
	}
	r.noteHandover(why)
	return false
}

// stepDown ends a leadership that cannot be transferred: raft first sends the successor all entries, and these may be
// what the link loses. Without heartbeats, the others hold an election as if this member were dead.
func (r *Replica) stepDown(why string) {
	if r.raftNode().State() != raft.Leader {
		return
	}
	r.cfg.Logger.Warn("this member closes its connections, so that the others elect a leader")
	time.AfterFunc(stepDownFor*r.cfg.ElectionTimeout, r.layer.Mute())
	r.noteHandover(why)
}

func (r *Replica) noteHandover(why string) {
	h := &r.watcher.handovers
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rest = time.Now().Add(handOverCooldown * r.cfg.ElectionTimeout)
	h.count++
	h.last = fmt.Sprintf("%s: %s", r.cfg.Now().UTC().Format(time.RFC3339), why)
}
