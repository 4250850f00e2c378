package succession

import (
	"cmp"
	"time"

	"github.com/ashlar/ashlar/internal/network/links"
)

// These times are multiples of View.Pace.
const (
	// CheckEvery is the interval between two checks of a link while the cluster is in use.
	CheckEvery = 3
	// A new leader ignores its links for staleFor, because the others' rows may be from before it has started.
	staleFor = 2*CheckEvery + 1
	// partialFor lets the others notice that a voter which the leader misses is down for them too.
	partialFor = (links.LastingAfter-1)*CheckEvery + 1
	// slowFor is how long the leader's disk must be the slower one, in addition to syncsAhead.
	slowFor = 3
	// retryAfter is the pause between two attempts.
	retryAfter = 3
	// A leader that is cut off steps down after it has tried for overdueAfter, or once an entry has waited for backlogAfter.
	overdueAfter = links.LastingAfter * CheckEvery
	backlogAfter = CheckEvery
)

const (
	// SlowSync is how long a leader's syncs must take before it gives way. They must also take slowFactor times as long as
	// those of its successor.
	SlowSync   = 250 * time.Millisecond
	slowFactor = 5
	// When a load slows all disks, the leader knows of its own first: the others write each entry after it, and report
	// later. So it waits for syncsAhead of its own syncs.
	syncsAhead = 2
	// stuckAfter times View.ElectionTimeout is how long a leader may commit nothing. It exceeds the time after which a
	// member with a hung disk closes its port.
	stuckAfter = 15
)

// Reason says why a leader gives way.
type Reason int

// The reasons.
const (
	None Reason = iota
	CutOff
	Stuck
	Full
	Refusing
	Partial
	Short
	Slow
	Mirror
)

// View is what a leader knows at one moment.
type View struct {
	Group
	Pace, ElectionTimeout time.Duration
	// LedFor is the time since its election. StuckFor is for how long entries have waited without any being committed.
	LedFor, StuckFor time.Duration
	// HasQuorumWithSpace is set if a quorum of voters has space for new objects.
	HasQuorumWithSpace bool
}

func (v View) isStuck() bool { return v.StuckFor >= stuckAfter*v.ElectionTimeout }

// Step is what a leader does. With the reason None, it stays.
type Step struct {
	Reason Reason
	// To is the successor. If it is empty, any voter will do.
	To string
	// StepsDown makes the leader close its connections, so that the others hold an election.
	StepsDown bool
}

// Leader is what a leader remembers between its decisions. Each term begins with the zero Leader.
type Leader struct {
	leftOut
	reason Reason
	// since and retryAt are values of View.LedFor.
	since, retryAt time.Duration
	// hasTried is set after a transfer for this reason. As the term lasts, that transfer has failed.
	hasTried bool
}

// rule is a part of the decision that a mutation test can leave out.
type rule string

const (
	neverWorse       rule = "never worse"
	doubtCounts      rule = "doubt counts against the successor"
	othersCanElect   rule = "others can elect"
	waitsForOthers   rule = "waits for the checks of the others"
	ignoresStaleRows rule = "ignores rows from before its election"
	stepsDown        rule = "steps down"
	givesWayIfStuck  rule = "gives way if stuck"
	keepsCooldown    rule = "keeps the cooldown"
)

// standing is a voter with the judgement of its links.
type standing struct {
	Voter
	isCutOff bool
	missed   int
	// missesLeader means that a transfer to it may fail each time.
	missesLeader bool
}

// Decide returns the next step. The caller takes it before it calls again.
func (l *Leader) Decide(v View) Step {
	own := l.judgeLeader(v)
	step := l.chooseSuccessor(v, own)
	if step.Reason == None && (!own.IsResting || !l.enforces(keepsCooldown)) {
		step.Reason = findReasonWithoutSuccessor(v, own)
	}
	if step.Reason == CutOff && v.reachesQuorum(own.Voter, keepsFailing) {
		step.Reason = Stuck
	}
	if step.Reason != l.reason {
		l.reason, l.since, l.hasTried = step.Reason, v.LedFor, false
	}
	isDue := v.LedFor-l.since >= l.findPatience(v) && v.LedFor >= l.retryAt
	if step.Reason == None || !isDue {
		return Step{}
	}
	l.retryAt = v.LedFor + retryAfter*v.Pace
	mayTransfer := step.To != "" || v.hearsNobody()
	if own.isCutOff && (l.hasTried || !mayTransfer) && l.mayStepDown(v) {
		return Step{Reason: step.Reason, StepsDown: true}
	}
	if !mayTransfer {
		return Step{}
	}
	l.hasTried = true
	return step
}

func (l *Leader) judgeLeader(v View) standing {
	own := standing{Voter: v.Group[0]}
	if v.LedFor >= staleFor*v.Pace || !l.enforces(ignoresStaleRows) {
		own.isCutOff = !v.reachesQuorum(own.Voter, keepsFailing)
		own.missed = v.countMissed(own.Voter, links.Row.HasFailed)
	}
	if v.isStuck() && l.enforces(givesWayIfStuck) {
		own.isCutOff = true
	}
	return own
}

func (l *Leader) judgeSuccessor(g Group, v Voter) standing {
	missesLeader := g[:1].countMissed(v, isInDoubt) > 0
	if !l.enforces(doubtCounts) {
		v.ReachesAll = true
		return standing{v, !g.reachesQuorum(v, keepsFailing), g.countMissed(v, keepsFailing), missesLeader}
	}
	return standing{v, v.IsCutOff || !g.reachesQuorum(v, isInDoubt), g.countMissed(v, isInDoubt), missesLeader}
}

// chooseSuccessor returns the best of the voters that are better than the leader.
func (l *Leader) chooseSuccessor(v View, own standing) (step Step) {
	var best standing
	for _, voter := range v.Group[1:] {
		next := l.judgeSuccessor(v.Group, voter)
		reason := l.findAdvantage(v, own, next)
		if reason != None && (step.Reason == None || compare(next, best) < 0) {
			step, best = Step{Reason: reason, To: next.ID}, next
		}
	}
	return step
}

// findAdvantage returns why next should lead in place of own, or None.
func (l *Leader) findAdvantage(v View, own, next standing) Reason {
	hasNewDefect := next.IsFull || next.isCutOff && !own.isCutOff || next.IsRefusing && !own.IsRefusing
	// A full disk or a broken link does not move with the leadership. The clients that exhaust a leader do.
	isResting := (own.IsResting || next.IsResting) && l.enforces(keepsCooldown)
	switch {
	case !next.IsHeard, hasNewDefect && l.enforces(neverWorse):
		return None
	case own.isCutOff && !next.isCutOff:
		return CutOff
	case own.IsFull:
		return Full
	case own.IsRefusing && !next.IsRefusing && !isResting:
		return Refusing
	case own.missed > 0 && next.missed == 0 && next.ReachesAll:
		return Partial
	case isResting, next.missed > own.missed, next.IsShort && !own.IsShort:
		return None
	case own.IsShort && !next.IsShort && v.HasQuorumWithSpace:
		return Short
	case isMuchSlower(own, next):
		return Slow
	case own.IsMirror && next.ReachesAll && !isMuchSlower(next, own):
		return Mirror
	}
	return None
}

func isMuchSlower(a, b standing) bool {
	return b.Sync > 0 && a.Sync >= max(SlowSync, slowFactor*b.Sync)
}

// findReasonWithoutSuccessor covers a leader that cannot see who is better, for example because it has no file descriptor
// left to ask. All may have the same fault, so only the cooldown keeps leadership from going round.
func findReasonWithoutSuccessor(v View, own standing) Reason {
	switch {
	case own.isCutOff:
		return CutOff
	case own.IsRefusing && v.hearsNobody():
		return Refusing
	}
	return None
}

// compare orders voters, the best first. A voter that has not measured its disk comes last among its equals.
func compare(a, b standing) int {
	return cmp.Or(
		compareDefect(a.isCutOff, b.isCutOff), compareDefect(a.IsRefusing, b.IsRefusing),
		compareDefect(a.missesLeader, b.missesLeader), cmp.Compare(a.missed, b.missed),
		compareDefect(a.IsShort, b.IsShort), compareDefect(a.Sync == 0, b.Sync == 0), cmp.Compare(a.Sync, b.Sync),
	)
}

func compareDefect(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// findPatience returns for how long the current reason must hold.
func (l *Leader) findPatience(v View) time.Duration {
	switch {
	case l.reason == Partial && l.enforces(waitsForOthers):
		return partialFor * v.Pace
	case l.reason == Mirror:
		return partialFor * v.Pace
	case l.reason == Slow:
		return slowFor*v.Pace + syncsAhead*v.Group[0].Sync
	}
	return 0
}

// mayStepDown is for a leader that is cut off, and cannot transfer leadership: raft first sends the successor all entries,
// and these may be what the link loses. While it commits, it serves the clients that have a connection, so it gives
// that up only for an election that the reports of others promise.
func (l *Leader) mayStepDown(v View) bool {
	hasBacklog := v.StuckFor >= backlogAfter*v.Pace
	isOverdue := v.LedFor-l.since >= overdueAfter*v.Pace && !v.hearsNobody()
	canElect := v.canOthersElect() || !l.enforces(othersCanElect)
	hasGoodChance := (hasBacklog || isOverdue) && canElect
	hasNothingToLose := v.isStuck() && !v.Group[0].IsResting
	return (hasGoodChance || hasNothingToLose) && l.enforces(stepsDown)
}
