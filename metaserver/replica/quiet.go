package replica

import (
	"time"

	"github.com/hashicorp/raft"
)

// An idle raft leader sends each follower five to ten heartbeats a second, and as many calls without entries, which repeat
// the commit index. Between distant sites that is gigabytes a day. So heartbeats keep a distance, and a call that would tell a
// follower nothing new is answered here. Raft takes that answer only as a contact, which postpones stepping down by at most
// half a Pace. Nothing uses raft's VerifyLeader, which would take it as a proof (doc.go).
const (
	// heartbeatsPerPace leaves a follower time for a late heartbeat, or a lost packet.
	heartbeatsPerPace = 3
	// repeatEvery times Pace bounds how long a follower that has restarted unnoticed lacks the commit index.
	repeatEvery = 10
)

// calls describes a leader's last calls to one follower.
type calls struct {
	// confirmed is what the follower has said that it knows, at confirmedAt. It is zero after a failure.
	confirmed   news
	confirmedAt time.Time
	// heartbeatAt is when the last heartbeat began, and respondedAt when the last response arrived.
	heartbeatAt, respondedAt time.Time
	// sendingSince is when the open call began that is no heartbeat, or zero.
	sendingSince time.Time
	// hasFailed and hasFailedHeartbeat describe the last call of each kind.
	hasFailed, hasFailedHeartbeat bool
}

// news is what a follower knows after a call.
type news struct{ term, last, commit uint64 }

func newsOf(req *raft.AppendEntriesRequest) news {
	return news{req.Term, req.PrevLogEntry + uint64(len(req.Entries)), req.LeaderCommitIndex}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

func (f *followers) updateCalls(id raft.ServerID, change func(*calls)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.calls == nil {
		f.calls = map[raft.ServerID]*calls{}
	}
	if f.calls[id] == nil {
		f.calls[id] = &calls{}
	}
	change(f.calls[id])
}

// isRepetition reports whether a follower that responds to heartbeats has confirmed all that req says.
func (r *Replica) isRepetition(id raft.ServerID, req *raft.AppendEntriesRequest) (repeats bool) {
	r.followers.updateCalls(id, func(c *calls) {
		isRecent := time.Since(c.respondedAt) < r.cfg.Pace/2 && time.Since(c.confirmedAt) < repeatEvery*r.cfg.Pace
		repeats = isRecent && len(req.Entries) == 0 && newsOf(req) == c.confirmed
	})
	return repeats && !isHeartbeat(req)
}

// forgetConfirmations makes the next call to each follower a real one.
func (f *followers) forgetConfirmations() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.calls {
		c.confirmed = news{}
	}
}

// isAnyCallLate reports whether a follower has not responded to a call that is no heartbeat within limit.
func (f *followers) isAnyCallLate(limit time.Duration) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.calls {
		if !c.sendingSince.IsZero() && time.Since(c.sendingSince) > limit {
			return true
		}
	}
	return false
}

// awaitReturn holds entries back while a follower is away. Raft doubles its pause after each failed call, so a
// follower that returns would get nothing for up to ten seconds, and the next one could not stop.
func (r *Replica) awaitReturn(id raft.ServerID, term uint64) {
	for {
		isAway := false
		r.followers.updateCalls(id, func(c *calls) { isAway = c.hasFailed && c.hasFailedHeartbeat })
		if !isAway || !r.leadsAfter(r.cfg.HeartbeatTimeout/10, id, term) {
			return
		}
	}
}

// leadsAfter reports, after a pause, whether this member still leads id in term.
func (r *Replica) leadsAfter(pause time.Duration, id raft.ServerID, term uint64) bool {
	select {
	case <-time.After(pause):
	case <-r.ended:
		return false
	}
	return r.raftNode().State() == raft.Leader && r.logs.Term() == term && hasServer(r.servers(), string(id))
}

// send makes a real call, and notes its result. It delays a heartbeat that is early.
func (t trackedTransport) send(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !isHeartbeat(req) {
		t.r.awaitReturn(id, req.Term)
	}
	var pause time.Duration
	t.r.followers.updateCalls(id, func(c *calls) {
		if !isHeartbeat(req) {
			c.sendingSince = time.Now()
			return
		}
		pause = max(0, min(t.r.cfg.Pace, t.r.cfg.LeaderLeaseTimeout)/heartbeatsPerPace-time.Since(c.heartbeatAt))
		c.heartbeatAt = time.Now().Add(pause)
	})
	if pause > 0 {
		select {
		case <-time.After(pause):
		case <-t.r.ended:
		}
	}
	//lint:ignore SA1019 The field repeats the header, for releases of raft that Ashlar has never used.
	req.Leader = nil
	err := t.Transport.AppendEntries(id, target, req, resp)
	t.r.followers.updateCalls(id, func(c *calls) {
		if !isHeartbeat(req) {
			c.sendingSince, c.confirmed, c.confirmedAt = time.Time{}, newsOf(req), time.Now()
			c.hasFailed = err != nil
		} else {
			c.hasFailedHeartbeat = err != nil
		}
		if err == nil && resp.Success {
			c.respondedAt = time.Now()
		} else {
			c.confirmed = news{}
		}
	})
	return err
}
