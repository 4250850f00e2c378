package server

import (
	"net"
	"slices"
	"testing"
	"time"
)

const week = 7 * 24 * time.Hour

// modelStage is how far a machine is in its replacement.
type modelStage uint8

const (
	modelRuns modelStage = iota
	modelWaits
	modelAnnounced
	// modelStops still responds, but no longer counts for the quorum.
	modelStops
	modelDown
	modelFills
	modelReplaced
)

func (s modelStage) serves() bool { return s < modelStops || s == modelReplaced }

func (s modelStage) asNeighbor() neighbor {
	phases := map[modelStage]string{modelWaits: phaseWaiting, modelAnnounced: phaseLeaving, modelStops: phaseLeaving}
	return neighbor{responds: s != modelDown, hasRedundancy: s != modelDown && s != modelFills, stopPhase: phases[s]}
}

// modelWorld is a state of three machines. Each asks the others one by one, so its facts can be out of date.
type modelWorld struct {
	stages [3]modelStage
	asked  [3]int
	seen   [3][2]modelStage
}

func newStopFacts(hasAnnounced bool) stopFacts {
	return stopFacts{limit: week, hasRedundancy: true, hasAnnounced: hasAnnounced, askLeader: leaderSays(true)}
}

// advance takes the next step of machine i, whose facts have been the same for this long.
func (w modelWorld) advance(i int, lasted time.Duration) modelWorld {
	stage := w.stages[i]
	isSignalled := stage == modelWaits || stage == modelAnnounced
	switch {
	case !isSignalled:
		w.stages[i] = map[modelStage]modelStage{
			modelRuns: modelWaits, modelStops: modelDown, modelDown: modelFills, modelFills: modelReplaced, modelReplaced: modelReplaced,
		}[stage]
	case w.asked[i] < len(w.seen[i]):
		w.seen[i][w.asked[i]] = w.stages[(i+1+w.asked[i])%len(w.stages)]
		w.asked[i]++
	default:
		if w.seen[i] == [2]modelStage{modelDown, modelDown} {
			// Both were seen down in one round, each in its turn. That does not last.
			lasted = min(lasted, aloneTimeout)
		}
		facts := newStopFacts(stage == modelAnnounced)
		facts.observe([]neighbor{w.seen[i][0].asNeighbor(), w.seen[i][1].asNeighbor()}, lasted)
		step, _ := facts.decide()
		w.stages[i] = modelStops
		if next, goesOn := map[stopStep]modelStage{keepServing: modelWaits, announceStop: modelAnnounced}[step]; goesOn {
			w.stages[i] = next
		}
		w.asked[i], w.seen[i] = 0, [2]modelStage{}
	}
	return w
}

// The machines are signalled in any order, and the first replacement takes nine minutes.
func TestMachinesStopOneAtATimeInEveryInterleaving(t *testing.T) {
	before := map[modelWorld][]modelWorld{{}: nil}
	for open := []modelWorld{{}}; len(open) > 0; open = open[1:] {
		w := open[0]
		if serving := slices.DeleteFunc(slices.Clone(w.stages[:]), func(s modelStage) bool { return !s.serves() }); len(serving) < 2 {
			t.Fatalf("the quorum is lost in %+v, after %+v", w, before[w][0])
		}
		for i := range w.stages {
			next := w.advance(i, 9*time.Minute)
			if _, isKnown := before[next]; !isKnown {
				open = append(open, next)
			}
			before[next] = append(before[next], w)
		}
	}

	end := modelWorld{stages: [3]modelStage{modelReplaced, modelReplaced, modelReplaced}}
	canEnd := map[modelWorld]bool{end: true}
	for open := []modelWorld{end}; len(open) > 0; open = open[1:] {
		for _, w := range before[open[0]] {
			if !canEnd[w] {
				canEnd[w] = true
				open = append(open, w)
			}
		}
	}
	if len(canEnd) != len(before) {
		t.Errorf("only %d of %d states lead to the replacement of all machines", len(canEnd), len(before))
	}
}

// Up to four other machines stay in every combination of states.
func TestHowLongAStopWaits(t *testing.T) {
	var (
		runs       = neighbor{responds: true, hasRedundancy: true}
		lacks      = neighbor{responds: true}
		waits      = neighbor{responds: true, hasRedundancy: true, stopPhase: phaseWaiting}
		leaves     = neighbor{responds: true, hasRedundancy: true, stopPhase: phaseLeaving}
		down       = neighbor{}
		unresolved = neighbor{isUnresolved: true}
	)
	for all := [][]neighbor{nil}; len(all) > 0; all = all[1:] {
		others := all[0]
		for _, n := range []neighbor{runs, lacks, waits, leaves, down, unresolved} {
			if len(others) < 4 {
				all = append(all, append(slices.Clone(others), n))
			}
		}
		areAll := func(these ...neighbor) bool {
			return !slices.ContainsFunc(others, func(n neighbor) bool { return !slices.Contains(these, n) })
		}
		for _, isNeeded := range []bool{false, true} {
			want, after := stopAtLimit, week
			switch {
			case len(others) == 0, areAll(runs, waits) && !isNeeded:
				want, after = stopSafely, 0
			case areAll(down):
				want, after = stopWithCluster, 20*time.Second
			case areAll(down, unresolved, waits, leaves):
				want, after = stopWithCluster, 10*time.Minute
			}
			facts := newStopFacts(true)
			facts.askLeader = leaderSays(!isNeeded)
			facts.observe(others, after)
			if step, why := facts.decide(); after > 0 && (step != keepServing || why == "") {
				t.Errorf("with %+v, the step after %v is %d, because %q", others, after, step, why)
			}
			facts.observe(others, time.Second)
			if step, _ := facts.decide(); step != want {
				t.Errorf("with %+v, the step beyond %v is %d instead of %d", others, after, step, want)
			}
		}
	}
}

func TestAMachineThatReturnsRenewsTheWait(t *testing.T) {
	facts := newStopFacts(false)
	stopping := []neighbor{modelDown.asNeighbor(), modelWaits.asNeighbor()}
	facts.observe(stopping, returnTimeout)
	facts.observe([]neighbor{modelFills.asNeighbor(), modelWaits.asNeighbor()}, 24*time.Hour)
	facts.observe(stopping, returnTimeout)
	if step, _ := facts.decide(); step != keepServing {
		t.Errorf("the step is %d", step)
	}
}

func TestAMachineWithAFailedDiskRestartsAlthoughItIsNeeded(t *testing.T) {
	facts := newStopFacts(true)
	facts.hasRedundancy, facts.askLeader = false, leaderSays(false)
	facts.observe([]neighbor{modelRuns.asNeighbor(), modelRuns.asNeighbor()}, 0)
	if step, why := facts.decide(); step != stopSafely {
		t.Errorf("the step is %d, because %q", step, why)
	}
}

func TestOnlyAnAnswerOfDNSSaysThatAMachineIsGone(t *testing.T) {
	for err, want := range map[error]bool{
		&net.DNSError{IsNotFound: true}: false, &net.DNSError{IsTimeout: true}: true, &net.DNSError{IsTemporary: true}: true, net.ErrClosed: false,
	} {
		if got := isResolverFailure(&net.OpError{Op: "dial", Err: err}); got != want {
			t.Errorf("%#v: %v", err, got)
		}
	}
}
