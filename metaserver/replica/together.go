package replica

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Voters that share a process stand still together on a busy machine, and raft's timeouts would take that for a failure.
// So while all voters are in this process, raft runs with long timeouts, and the members look at each other in memory.
// They count their checks, and not the time, so a pause of any length counts once. The elector begins the elections, and
// this file does the rest of what the short timeouts would do.
//
// Raft cannot change a leader's lease while it runs. So it restarts when the group spreads to other machines, or returns.
const (
	// togetherFactor multiplies raft's timeouts. They still cover a network fault between the ports of one process.
	togetherFactor = 20
	// checksPerPace is how often a member checks in one Config.Pace, unless it rests.
	checksPerPace = 10
	// After so many checks in a row, a member that lacks a quorum forgets its leader, a candidate gives up, and raft
	// restarts with other timeouts.
	cutOffChecks, candidateChecks, restartChecks = checksPerPace, 2 * checksPerPace, 3 * checksPerPace
)

// streak counts the consecutive checks in which a condition has held.
type streak int

// reaches records a check, and reports whether the condition has now held for limit checks.
func (s *streak) reaches(limit streak, holds bool) bool {
	if !holds {
		*s = 0
		return false
	}
	*s = min(*s+1, limit)
	return *s == limit
}

func (r *Replica) chooseFirstTimeouts() {
	r.cfg.elector.addSiblings(r.cfg.Siblings...)
	r.engine.hasLongTimeouts.Store(r.cfg.BeginsTogether) // for a group with at most one voter
	r.engine.hasLongTimeouts.Store(r.needsLongTimeouts(r.serversInFolder()))
}

// needsLongTimeouts reports whether all voters among servers belong to this process. A sole voter works with any timeouts,
// so it keeps those that it has.
func (r *Replica) needsLongTimeouts(servers []raft.Server) bool {
	voters, others := votersOf(servers), r.watcher.peers.copyAll()
	isElsewhere := func(s raft.Server) bool { return r.cfg.elector.isElsewhere(string(s.ID), others[string(s.ID)]) }
	if !r.cfg.elector.mayLengthenTimeouts() || slices.ContainsFunc(voters, isElsewhere) {
		return false
	}
	return len(voters) > 1 || r.engine.hasLongTimeouts.Load()
}

// watchTimeouts restarts raft if its timeouts do not suit the group, and stands in for the short ones.
func (r *Replica) watchTimeouts() {
	if !r.joined.Load() || r.checkServing() != nil || r.raftNode().State() == raft.Shutdown {
		return
	}
	w, servers, hasLong := &r.watcher, r.servers(), r.engine.hasLongTimeouts.Load()
	needsLong := r.needsLongTimeouts(servers)
	isDue := w.unsuited.reaches(restartChecks, needsLong != hasLong)
	switch {
	case isDue && r.raftNode().State() == raft.Leader:
		r.stepDown(r.logs.Term())
	case isDue && r.batcher.isIdle(): // Raft would never answer the entries that wait for the applier.
		r.cfg.Logger.Info("the voters have changed, so raft restarts with other timeouts", "all_in_this_process", needsLong)
		w.unsuited = 0
		r.engine.hasLongTimeouts.Store(needsLong)
		r.replaceRaft()
	case hasLong && needsLong:
		r.watchQuorum(votersOf(servers))
	}
}

func (r *Replica) watchQuorum(voters []raft.Server) {
	w, node, term := &r.watcher, r.raftNode(), r.logs.Term()
	working, _ := r.cfg.elector.listWorking(r, voters)
	_, leader := node.LeaderWithID()
	lacksQuorum := len(voters) > 1 && (r.layer.IsMuted() || len(working) <= len(voters)/2)
	if w.cutOff.reaches(cutOffChecks, lacksQuorum && leader != "") {
		r.stepDown(term)
	}
	// Only a later term ends a campaign that the elector has begun. The elector then begins the next one.
	hasNoResult := w.campaigning.reaches(candidateChecks, node.State() == raft.Candidate)
	if hasNoResult && chooseWinner(working, voters) == r {
		r.stepDown(term + 1)
	}
}

// chooseTimeout returns how long to wait for a response of a member. One in this process closes its connections if it fails,
// so a short timeout could only take a pause for a failure, and cost a TLS handshake while the CPU is scarce.
func (r *Replica) chooseTimeout(id string, usual time.Duration) time.Duration {
	if r.engine.hasLongTimeouts.Load() && r.cfg.elector.runs(id) {
		return togetherFactor * usual
	}
	return usual
}

// isLedHere reports whether a leader in this process sends its entries to this member.
func (r *Replica) isLedHere(leader raft.ServerID) bool {
	l := r.cfg.elector.find(string(leader))
	return l != nil && l.lead.now.Load().Leader && hasServer(l.servers(), r.id) && !l.HasLostEntries(r.id)
}

// knowsAlready reports whether a call without entries would tell a follower in this process nothing new. An idle leader
// makes several such calls a second.
func (r *Replica) knowsAlready(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	f := r.cfg.elector.find(string(id))
	if f == nil || len(req.Entries) > 0 || !f.watcher.rest.active.Load() || f.checkServing() != nil || f.layer.IsMuted() {
		return false
	}
	index, term := f.logs.LastPosition()
	hasAll := index == req.PrevLogEntry && term == req.PrevLogTerm && f.raftNode().CommitIndex() >= req.LeaderCommitIndex
	_, leader := f.raftNode().LeaderWithID()
	return hasAll && string(leader) == r.id && f.logs.Term() == req.Term
}

// awaitNextHeartbeat reports whether a failed heartbeat of this term should be repeated, after a pause. Raft's own pauses
// grow with its timeouts, and a member that returns would know no leader for ten seconds.
func (r *Replica) awaitNextHeartbeat(id raft.ServerID, term uint64) bool {
	return r.engine.hasLongTimeouts.Load() && r.leadsAfter(r.cfg.HeartbeatTimeout/2, id, term)
}
