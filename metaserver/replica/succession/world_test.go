package succession

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A tick of the world is one pace.
const (
	pace     = time.Second
	cooldown = 60
	// absentAfter is how many ticks a report counts.
	absentAfter = 3
	// mutedFor is how long a member that steps down stays out of elections.
	mutedFor = 2
)

// wire is the state of the link between two voters.
type wire int

const (
	works wire = iota
	// noNewUp refuses new connections from the voter with the lower number, and noNewDown those from the other. Those that
	// exist go on.
	noNewUp
	noNewDown
	// narrow loses large packets.
	narrow
	dead
	wireStates
)

// defect is what is wrong with a voter itself.
type defect int

const (
	healthy defect = iota
	down
	full
	refusing
	short
	slow
	// wedged commits nothing in its next term as a leader, although its links work.
	wedged
	defects
)

// faults is the truth that the voters find out about.
type faults struct {
	defects []defect
	// wires has the link between a and b, for a < b, at a*len(defects)+b.
	wires []wire
	// hasLargeEntries keeps entries, and so a transfer, from passing a narrow link.
	hasLargeEntries bool
}

func newFaults(voters int) faults {
	return faults{defects: make([]defect, voters), wires: make([]wire, voters*voters)}
}

func (f faults) wireOf(a, b int) *wire { return &f.wires[min(a, b)*len(f.defects)+max(a, b)] }

func (f faults) carriesHeartbeats(a, b int) bool {
	return f.defects[a] != down && f.defects[b] != down && *f.wireOf(a, b) != dead
}

func (f faults) carriesEntries(a, b int) bool {
	isLost := f.hasLargeEntries && *f.wireOf(a, b) == narrow
	return f.carriesHeartbeats(a, b) && !isLost
}

func (f faults) passesCheck(from, to int) bool {
	otherWay := noNewUp
	if from < to {
		otherWay = noNewDown
	}
	w := *f.wireOf(from, to)
	return f.carriesHeartbeats(from, to) && (w == works || w == otherWay)
}

func (f faults) worksBothWays(a, b int) bool { return f.passesCheck(a, b) && f.passesCheck(b, a) }

func (f faults) countLinked(a int, isLinked func(a, b int) bool) (linked int) {
	for b := range f.defects {
		if isLinked(a, b) {
			linked++
		}
	}
	return linked
}

func (f faults) hasQuorum(a int, isLinked func(a, b int) bool) bool {
	return f.countLinked(a, isLinked) > len(f.defects)/2
}

// couldServe reports whether a voter would serve all requests as the leader.
func (f faults) couldServe(a int) bool {
	return f.hasQuorum(a, f.worksBothWays) && !slices.Contains([]defect{full, refusing, wedged}, f.defects[a])
}

type member struct {
	rows []links.Row
	// heard has the last report of each voter, and heardAt its tick.
	heard      []Voter
	heardAt    []int
	restsUntil int
	mutedUntil int
}

// world is a group under a model of Raft that knows only heartbeats, entries and quorums.
type world struct {
	faults
	random  *rand.Rand
	members []member
	now     int
	// leader is -1 during an election.
	leader, elected, committed int
	memory, blank              Leader
	// moves has the steps that have ended a term.
	moves []move
}

type move struct {
	Step
	at, from, to  int
	wasCommitting bool
}

// newWorld returns a healthy group that voter 0 has led for a while.
func newWorld(voters int, blank Leader, random *rand.Rand) *world {
	w := &world{faults: newFaults(voters), random: random, memory: blank, blank: blank}
	for range voters {
		w.members = append(w.members, member{rows: make([]links.Row, voters), heard: make([]Voter, voters), heardAt: make([]int, voters)})
	}
	w.run(staleFor + random.IntN(CheckEvery))
	return w
}

func (w *world) run(ticks int) {
	for range ticks {
		w.now++
		w.exchangeReports()
		if w.leader >= 0 && !w.hasQuorum(w.leader, w.carriesHeartbeats) {
			w.leader = -1
		}
		if w.leader < 0 {
			w.elect()
		} else {
			w.lead()
		}
	}
}

// exchangeReports lets the voters check their links at different ticks. A report arrives one tick late.
func (w *world) exchangeReports() {
	reports := make([]Voter, len(w.members))
	for a := range w.members {
		g := w.groupOf(a)
		reports[a] = g[0]
		reports[a].IsCutOff, reports[a].ReachesAll = g.IsCutOff(), g.ReachesAll()
	}
	for a := range w.members {
		m := &w.members[a]
		for b := range w.members {
			if w.carriesHeartbeats(a, b) {
				m.heard[b], m.heardAt[b] = reports[b], w.now
			}
			switch {
			case w.defects[a] == down:
				m.rows[b] = links.Row{}
			case (w.now+a)%CheckEvery != 0:
			case w.passesCheck(a, b):
				m.rows[b] = m.rows[b].Record(pb.Link_NONE)
			default:
				m.rows[b] = m.rows[b].Record(pb.Link_TIMEOUT)
			}
		}
	}
}

func (w *world) groupOf(a int) Group {
	m, d := w.members[a], w.defects[a]
	own := Voter{
		ID: strconv.Itoa(a), IsHeard: true, IsFull: d == full, IsShort: d == short, IsRefusing: d == refusing,
		IsResting: w.now < m.restsUntil, Sync: time.Millisecond,
	}
	if d == slow {
		own.Sync = 2 * SlowSync
	}
	g := append(make(Group, 0, len(w.members)), own)
	for b, v := range m.heard {
		if b == a {
			continue
		}
		v.ID, v.IsHeard = strconv.Itoa(b), v.IsHeard && w.now-m.heardAt[b] < absentAfter
		g = append(g, v)
		if !m.rows[b].IsSteady() {
			g[0].Links = append(g[0].Links, links.Entry{Row: m.rows[b], Peer: v.ID})
		}
	}
	return g
}

// elect draws one of the voters that can win. Those that yield ask for votes only if no other does.
func (w *world) elect() {
	isLinked := func(a, b int) bool {
		return w.carriesHeartbeats(a, b) && w.now >= w.members[a].mutedUntil && w.now >= w.members[b].mutedUntil
	}
	var eager, all []int
	for a := range w.members {
		if !w.hasQuorum(a, isLinked) {
			continue
		}
		all = append(all, a)
		if !w.groupOf(a).YieldsElection() {
			eager = append(eager, a)
		}
	}
	if len(eager) > 0 {
		all = eager
	}
	if len(all) > 0 {
		w.beginTerm(all[w.random.IntN(len(all))])
	}
}

func (w *world) beginTerm(leader int) {
	w.leader, w.elected, w.committed, w.memory = leader, w.now, w.now, w.blank
}

func (w *world) lead() {
	l := w.leader
	wasCommitting := w.hasQuorum(l, w.carriesEntries) && w.defects[l] != wedged
	if wasCommitting {
		w.committed = w.now
	}
	hasSpace := func(a, b int) bool { return w.carriesHeartbeats(a, b) && w.defects[b] != full && w.defects[b] != short }
	step := w.memory.Decide(View{
		Group: w.groupOf(l), Pace: pace, ElectionTimeout: pace, HasQuorumWithSpace: w.hasQuorum(l, hasSpace),
		LedFor: time.Duration(w.now-w.elected) * pace, StuckFor: time.Duration(w.now-w.committed) * pace,
	})
	if step.Reason == None {
		return
	}
	to := -1
	for b := range w.members {
		isWanted := step.To == "" || step.To == strconv.Itoa(b)
		if isWanted && b != l && w.carriesEntries(l, b) && w.defects[l] != wedged {
			to = b
		}
	}
	switch {
	case step.StepsDown:
		w.leader, to, w.members[l].mutedUntil = -1, -1, w.now+mutedFor
	case to < 0:
		return
	default:
		w.beginTerm(to)
	}
	w.members[l].restsUntil = w.now + cooldown
	w.moves = append(w.moves, move{step, w.now, l, to, wasCommitting})
	if w.defects[l] == wedged {
		w.defects[l] = healthy
	}
}

const (
	// noticeTicks is how long the voters need to find out the truth.
	noticeTicks = (links.LastingAfter+1)*CheckEvery + absentAfter
	// settleTicks allows for a cooldown, and quietTicks outlasts another.
	settleTicks = 2 * cooldown
	quietTicks  = cooldown + 2*stuckAfter
)

// strike makes f the truth, and returns the first promise that the group then breaks. A full disk is known before the
// first check of a link, so the earliest move can go to a member that is cut off.
func (w *world) strike(f faults) error {
	before, first := w.faults, w.leader
	wasHealthy := !slices.ContainsFunc(before.wires, func(w wire) bool { return w != works }) && !slices.Contains(before.defects, down)
	w.faults, w.moves = f, nil
	struck := w.now
	w.run(settleTicks + quietTicks)
	canServe := false
	for a := range w.members {
		canServe = canServe || f.couldServe(a)
	}
	for _, m := range w.moves {
		isInformed := m.at > struck+noticeTicks
		switch {
		case m.at > struck+settleTicks && canServe:
			return fmt.Errorf("leadership does not settle: %+v", w.moves)
		case !isInformed && !wasHealthy:
		case isInformed && m.to >= 0 && f.isWorse(m.to, m.from):
			return fmt.Errorf("leadership moves to a worse member: %+v", m)
		case m.from == first && m.wasCommitting && f.couldServe(first) && f.isBest(first):
			return fmt.Errorf("the best member gives way: %+v", m)
		case m.StepsDown && m.wasCommitting && !f.canElectWithout(m.from):
			return fmt.Errorf("a leader steps down, although the others cannot elect one: %+v", m)
		}
	}
	if canServe && (w.leader < 0 || !f.couldServe(w.leader)) {
		return fmt.Errorf("member %d leads, although another could serve; the moves were %+v", w.leader, w.moves)
	}
	return nil
}

// isWorse reports whether a has a grave defect that b lacks. A wedged voter looks healthy until it leads.
func (f faults) isWorse(a, b int) bool {
	hasOnly := func(d defect) bool { return f.defects[a] == d && f.defects[b] != d }
	losesQuorum := f.hasQuorum(b, f.worksBothWays) && !f.hasQuorum(a, f.worksBothWays)
	return hasOnly(full) || hasOnly(refusing) || losesQuorum
}

func (f faults) isBest(a int) bool {
	for b := range f.defects {
		if f.countLinked(b, f.worksBothWays) > f.countLinked(a, f.worksBothWays) {
			return false
		}
	}
	return f.defects[a] == healthy
}

// canElectWithout takes two voters that gone does not hear for linked, because no report can tell it otherwise.
func (f faults) canElectWithout(gone int) bool {
	isLinked := func(a, b int) bool {
		isUnknown := !f.carriesHeartbeats(gone, a) && !f.carriesHeartbeats(gone, b)
		return a != gone && b != gone && (f.carriesHeartbeats(a, b) || isUnknown)
	}
	for a := range f.defects {
		if f.hasQuorum(a, isLinked) {
			return true
		}
	}
	return false
}
