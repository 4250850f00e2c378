//go:build scenarios

package costs

import (
	"cmp"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// largeScale is the size of the larger store, as a multiple of the smaller one.
const largeScale = 10

// noise is the cost below which a job counts as free. An inventory or a compaction that runs beside a job costs as much.
var noise = cost{read: 2e6, written: 2e6, cpu: 250 * time.Millisecond}

// mostTries bounds how often a job is measured. Unrelated work only adds to a cost, so the least of the tries counts.
// In the larger store, it counts for each server by itself: every second start merges Pebble's newest rows into a level
// of at most 64 MiB, and metaservers that have started a different number of times take turns at that. The smaller
// store sets the limit, so whole tries count there. Otherwise a change of its leader would remove the leader's work.
const mostTries = 3

func TestCosts(t *testing.T) {
	tier.Need(t, tier.Full)
	tier.NeedLinux(t, "/proc")
	for name, start := range map[string]func(*testing.T) *store{"server": startServer, "roles": startRoles} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			small, large := start(t), start(t)
			runBoth(t, func() { small.fill(1) }, func() { large.fill(largeScale) })
			for _, j := range jobs {
				if !j.needsRoles || small.roles != nil {
					compare(t, j, func() (ofSmall, ofLarge serverCosts) {
						runBoth(t, func() { ofSmall = small.measure(j) }, func() { ofLarge = large.measure(j) })
						return ofSmall, ofLarge
					})
					large.checkGrowths(j)
				}
			}
			runBoth(t, small.prepareIdling, large.prepareIdling)
			compare(t, job{name: "an idle minute"}, func() (serverCosts, serverCosts) { return measureIdling(small, large) })
		})
	}
}

// runBoth runs two steps at once, so that the same load on the machine slows both. It ends the test if one has ended it.
func runBoth(t *testing.T, steps ...func()) {
	var running sync.WaitGroup
	var finished atomic.Int32
	for _, step := range steps {
		running.Go(func() {
			step()
			finished.Add(1)
		})
	}
	running.Wait()
	if int(finished.Load()) < len(steps) {
		t.FailNow()
	}
}

func compare(t *testing.T, j job, measure func() (small, large serverCosts)) {
	begun := time.Now()
	ofSmall, ofLarge := measure()
	small, tries := ofSmall.sum(), 1
	for ; tries < mostTries && !j.allows(small, ofLarge.sum()); tries++ {
		smallAgain, largeAgain := measure()
		t.Logf("%s was measured again; the larger store's servers had %v, and now %v", j.name, ofLarge, largeAgain)
		small = leastOf(small, smallAgain.sum())
		ofLarge.keepLeast(largeAgain)
	}
	large := ofLarge.sum()
	t.Logf("%-31s %v | %v | %d in %.0f s", j.name, small, large, tries, time.Since(begun).Seconds())
	if !j.allows(small, large) {
		t.Errorf("%s costs too much in the larger store; the limit is %v", j.name, j.findLimit(small))
	}
}

func TestAnotherLeaderDoesNotLowerTheLimit(t *testing.T) {
	leader, follower, merging := cost{read: 10e6}, cost{}, cost{read: 30e6}
	try := 0
	compare(t, job{name: "a backup"}, func() (small, large serverCosts) {
		if try++; try == 1 {
			return serverCosts{leader, follower}, serverCosts{merging, follower}
		}
		return serverCosts{follower, leader}, serverCosts{leader, follower}
	})
	if try != 2 {
		t.Errorf("the job was measured %d times, not twice", try)
	}
}

func (j job) findLimit(small cost) cost {
	factor := int64(2)
	if j.listedAs != "" {
		factor *= largeScale
	}
	return cost{
		read:    cmp.Or(j.mostRead, factor*max(small.read, noise.read)),
		written: factor * max(small.written, noise.written),
		cpu:     time.Duration(factor) * max(small.cpu, noise.cpu),
	}
}

func (j job) allows(small, large cost) bool { return leastOf(large, j.findLimit(small)) == large }

func (s *store) measure(j job) serverCosts {
	work := j.prepare(s)
	s.awaitQuiet()
	meter := s.startMeter()
	work()
	s.awaitQuiet()
	return meter()
}

// An idle hour is sixty idle minutes, and the few jobs that run less often than once a minute. The hourly backup is made
// due within the minute. The others begin with every start, and so are measured there: the gateway's search for
// abandoned uploads, and the inventory. Lifecycle passes and the scrub are measured by themselves.
const (
	idleMinute      = 65 * time.Second
	idleBackupEvery = 30 * time.Second
)

func (s *store) prepareIdling() {
	s.stop()
	s.start(idleBackupEvery)
	prepareLifecycle(s)() // the rule stays, so the minute shows that passes rest
	s.backUp()
}

func measureIdling(small, large *store) (serverCosts, serverCosts) {
	small.awaitQuiet()
	large.awaitQuiet()
	ofSmall, ofLarge, begun := small.startMeter(), large.startMeter(), time.Now()
	wait.Within(small.t, small.ctx, "the minute ends", func() bool { return time.Since(begun) >= idleMinute })
	return ofSmall(), ofLarge()
}

func TestManualListsTheJobsThatFollowTheSize(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/large.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "### Jobs that follow the size of the store\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, j := range jobs {
		if j.listedAs != "" && !strings.Contains(section, "\n| "+j.listedAs+" |") {
			t.Errorf("%s may follow the size of the store, but the manual does not say so", j.name)
		}
	}
}
