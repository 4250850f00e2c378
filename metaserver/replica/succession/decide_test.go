package succession

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol/pb"
)

// listFaultsOfThree yields each state of the three links, with each defect of at most one voter.
func listFaultsOfThree(yield func(faults) bool) {
	for n := range 2 * int(wireStates*wireStates*wireStates) * 3 * int(defects) {
		take := func(count int) (digit int) {
			digit, n = n%count, n/count
			return digit
		}
		f := newFaults(3)
		f.hasLargeEntries = take(2) == 1
		for a := range 3 {
			*f.wireOf(a, (a+1)%3) = wire(take(int(wireStates)))
		}
		voter := take(3)
		f.defects[voter] = defect(n)
		isRepeat := voter > 0 && defect(n) == healthy
		if !isRepeat && !yield(f) {
			return
		}
	}
}

func drawFaults(voters int, random *rand.Rand) faults {
	f := newFaults(voters)
	f.hasLargeEntries = random.IntN(2) == 1
	for range random.IntN(2 * voters) {
		a := random.IntN(voters)
		*f.wireOf(a, (a+1+random.IntN(voters-1))%voters) = wire(random.IntN(int(wireStates)))
	}
	f.defects[random.IntN(voters)] = defect(random.IntN(int(defects)))
	return f
}

func strikeEach(all iter.Seq[faults], blank Leader, random *rand.Rand) error {
	for f := range all {
		if err := newWorld(len(f.defects), blank, random).strike(f); err != nil {
			return fmt.Errorf("%+v: %w", f, err)
		}
	}
	return nil
}

// The quick tier tries a fifth of them.
func TestEveryFaultOfThreeVoters(t *testing.T) {
	random := chance.New(t)
	some := slices.DeleteFunc(slices.Collect(listFaultsOfThree), func(faults) bool { return random.IntN(tier.Pick(5, 1, 1)) > 0 })
	if err := strikeEach(slices.Values(some), Leader{}, random); err != nil {
		t.Error(err)
	}
}

// Some faults last only seconds, so that the next one meets rows, reports and cooldowns from them.
func TestChangingFaults(t *testing.T) {
	random := chance.New(t)
	for _, voters := range []int{3, 5} {
		for range tier.Pick(100, 1000, 10_000) {
			w := newWorld(voters, Leader{}, random)
			for range 3 {
				w.faults = drawFaults(voters, random)
				w.run(random.IntN(2 * noticeTicks))
				f := drawFaults(voters, random)
				if err := w.strike(f); err != nil {
					t.Fatalf("%+v: %v", f, err)
				}
			}
		}
	}
}

// stories have a course that no lasting fault has. Each returns an error if leadership has moved in vain.
var stories = map[string]func(w *world) error{
	"the only voter that can win restarts": func(w *world) error {
		w.defects[0] = down
		w.run(2 * noticeTicks)
		w.defects[0] = healthy
		w.beginTerm(0)
		w.now += CheckEvery - w.now%CheckEvery
		w.run(quietTicks)
		return w.allowMoves(0)
	},
	"clients exhaust whoever leads": func(w *world) error {
		for range 3 * cooldown {
			clear(w.defects)
			w.defects[w.leader] = refusing
			w.run(1)
		}
		return w.allowMoves(3 * len(w.members))
	},
	"a follower loses a share of its packets": func(w *world) error {
		for range 3 * cooldown {
			for a := range 2 {
				*w.wireOf(a, 2) = []wire{works, narrow}[w.random.IntN(2)]
			}
			w.run(1)
		}
		return w.allowMoves(0)
	},
}

func (w *world) allowMoves(most int) error {
	if len(w.moves) > most {
		return fmt.Errorf("leadership has moved in vain: %+v", w.moves)
	}
	return nil
}

// tellStories has a seed of its own, because a lossy link may look broken for long enough by chance.
func tellStories(blank Leader) (err error) {
	for name, story := range stories {
		if failure := story(newWorld(3, blank, rand.New(rand.NewPCG(1, 1)))); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
	}
	return err
}

func TestStories(t *testing.T) {
	if err := tellStories(Leader{}); err != nil {
		t.Error(err)
	}
}

func TestTheReasonAndTheSuccessor(t *testing.T) {
	for _, c := range []struct {
		own, second defect
		broken      wire
		want        Step
	}{
		{healthy, healthy, narrow, Step{Reason: Partial, To: "2"}},
		{full, short, works, Step{Reason: Full, To: "2"}},
		{refusing, slow, works, Step{Reason: Refusing, To: "2"}},
		{short, healthy, works, Step{Reason: Short, To: "1"}},
		{slow, short, works, Step{Reason: Slow, To: "2"}},
		{wedged, healthy, works, Step{Reason: Stuck, StepsDown: true}},
	} {
		w := newWorld(3, Leader{}, chance.New(t))
		w.defects[1] = c.second
		w.run(2)
		w.defects[0], *w.wireOf(0, 1) = c.own, c.broken
		w.run(quietTicks)
		if len(w.moves) != 1 || w.moves[0].Step != c.want {
			t.Errorf("%+v: the moves are %+v", c, w.moves)
		}
	}
}

// A mirror that had got the lead for a defect would otherwise pass it back and forth.
func TestAMirrorLeadsOnlyWhileTheFirstMachineHasADefect(t *testing.T) {
	for name, c := range map[string]struct {
		first Voter
		want  Reason
	}{
		"no defect":        {Voter{ReachesAll: true}, Mirror},
		"a doubtful link":  {Voter{}, None},
		"a full disk":      {Voter{ReachesAll: true, IsFull: true}, None},
		"little space":     {Voter{ReachesAll: true, IsShort: true}, None},
		"a slow disk":      {Voter{ReachesAll: true, Sync: time.Second}, None},
		"no clients":       {Voter{ReachesAll: true, IsRefusing: true}, None},
		"it has given way": {Voter{ReachesAll: true, IsResting: true}, None},
	} {
		c.first.ID, c.first.IsHeard = "first", true
		v := View{Group: Group{{ID: "mirror", IsHeard: true, IsMirror: true, Sync: time.Millisecond}, c.first}, Pace: time.Second, ElectionTimeout: time.Second}
		var l Leader
		early := l.Decide(v)
		v.LedFor = time.Minute
		if late := l.Decide(v); early.Reason != None || late.Reason != c.want {
			t.Errorf("%s: the steps are %+v and %+v", name, early, late)
		}
	}
}

// With five voters, each may miss somebody. Voter 1 is as good as any, but no transfer reaches it.
func TestALeaderGivesWayToAVoterThatItReaches(t *testing.T) {
	f := newFaults(5)
	f.defects[0], f.hasLargeEntries = refusing, true
	*f.wireOf(0, 1), *f.wireOf(0, 3), *f.wireOf(2, 4) = narrow, noNewDown, noNewDown
	if err := newWorld(5, Leader{}, chance.New(t)).strike(f); err != nil {
		t.Error(err)
	}
}

// Followers write each entry after the leader. So for the time of one write, their reports are from before the load.
func TestALeaderWaitsUntilFollowersCanReportASlowWrite(t *testing.T) {
	const write = time.Minute
	v := View{
		Group: Group{{ID: "slow", IsHeard: true, Sync: write}, {ID: "fast", IsHeard: true, Sync: time.Millisecond}},
		Pace:  pace, ElectionTimeout: pace,
	}
	var l Leader
	for writes, want := range []Reason{None, None, None, Slow} {
		v.LedFor = time.Duration(writes) * write
		if got := l.Decide(v).Reason; got != want {
			t.Errorf("after %d slow writes, the reason is %d", writes, got)
		}
	}
}

var failing = links.Row{Reason: pb.Link_TIMEOUT, Failures: links.LastingAfter, Streak: links.LastingAfter}

func TestALeaderWithoutReportsKeepsItsCooldown(t *testing.T) {
	for isResting, want := range map[bool]Step{true: {}, false: {Reason: CutOff}} {
		own := Voter{ID: "a", IsHeard: true, IsResting: isResting, Links: []links.Entry{{Row: failing, Peer: "b"}, {Row: failing, Peer: "c"}}}
		v := View{Group: Group{own, {ID: "b"}, {ID: "c"}}, Pace: pace, ElectionTimeout: pace, LedFor: time.Hour}
		var l Leader
		// While it commits, it never gives up the connections that it has.
		for range 3 {
			v.LedFor += overdueAfter * pace
			if got := l.Decide(v); got != want {
				t.Errorf("resting %v: %+v", isResting, got)
			}
		}
	}
}
