//go:build scenarios

package product

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

// step is one thing that a client, an operator or a fault does.
type step struct {
	name   string
	weight int
	// most bounds how often a seed takes a step that costs seconds; 0 means no bound.
	most int
	// run does it to the sites and to the model. It returns false, and changes nothing, if the step is not possible now.
	run func(*world) bool
}

func allSteps() []step {
	return slices.Concat(objectSteps, bucketSteps, cutSteps, copySteps, forkSteps, uniqueSteps, identitySteps, limitSteps, loadSteps,
		faultSteps, siteSteps, accidentSteps, promiseSteps, exportSteps)
}

// Few names, so that steps meet.
var (
	tenants     = []string{"finance", "web"}
	bucketNames = []string{"ledger", "notes", "photos"}
	folders     = []string{sharedFolder, "tmp/"}
	baseNames   = []string{"a", "ü +%.txt"}
	objectNames = []string{"a", "pub/a", "pub/ü +%.txt", "tmp/a", "tmp/ü +%.txt"}
)

// world is the run of one seed.
type world struct {
	t *testing.T
	*rand.Rand
	// Clients use the active site. The standby replicates it.
	active, standby *site
	replication
	// exports has what each site has exported.
	exports map[*site]*exported
	// network is nil without namespaces. Then all machines are on loopback, and their disks are plain folders.
	network *machines.Network
	// taken counts the steps of this seed, and done those of all.
	taken map[string]int
	done  *tally
	// originals has the contents of which faults may destroy blocks, by their description.
	originals map[string][]byte
	// written has every version that clients have seen at an active site.
	written map[identity]bool
	// principals has the users and roles that steps have made, also the deleted ones.
	principals []*principal
	// limits has the object quota of tenants, which is also their limit on requests.
	limits map[string]int
	// isUpgraded says that the first site begins on the last release. release is its binary while that site starts.
	isUpgraded bool
	release    string
	// isEncrypted says that new machines get a root key.
	isEncrypted bool
	serial      int
	journal     []string
	difference  string
}

func newWorld(t *testing.T, seed uint64, done *tally) *world {
	w := &world{t: t, Rand: rand.New(rand.NewPCG(seed, 0)), originals: map[string][]byte{}, written: map[identity]bool{}, taken: map[string]int{}, done: done}
	t.Cleanup(func() { // this runs last, so it prints below the logs of the servers
		if t.Failed() {
			t.Logf("the steps so far:\n%s\n\nDIFFERENCE with -run %s -product.seed %d -product.seeds 1 -product.encrypted %d -product.upgraded %d: %s",
				strings.Join(w.journal, "\n"), path.Dir(t.Name()), seed, *encrypted, *upgraded, cmp.Or(w.difference, "see above"))
		} else if *printsSteps {
			t.Log(strings.Join(w.journal, "\n"))
		}
	})
	w.replication, w.limits, w.exports = newReplication(), map[string]int{}, map[*site]*exported{}
	w.isEncrypted = *encrypted > 0 && seed%*encrypted == 0
	w.isUpgraded = *upgraded > 0 && seed%*upgraded == 0
	if machines.Missing() == nil {
		var err error
		w.network, err = machines.New()
		w.must(err)
		t.Cleanup(func() { _ = w.network.Close() })
	}
	return w
}

// ownAddress is where the machines reach the process of the test.
func (w *world) ownAddress() string {
	if w.network == nil {
		return "127.0.0.1"
	}
	return w.network.Here().Address
}

func (w *world) runTwoSites(oldRelease string) {
	shape := []int{3}
	if w.oneIn(3) && w.network != nil {
		shape = []int{1, 1, 1}
	}
	if w.isUpgraded {
		w.release = oldRelease
	}
	w.active = w.newSite("A", shape, true)
	w.active.runsLastRelease = w.isUpgraded
	w.release = ""
	// One disk costs a third of the CPU of three.
	w.standby = w.newSite("B", []int{pick(w, 1, 1, 3)}, false)
	createBucket(w)
	if w.isUpgraded {
		w.writeAndUpgrade()
	}
	w.takeSome(*stepCount, allSteps())
	w.take(lastStep)
	w.active.checkAll()
	w.take(disasterStep)
}

// takeSome takes so many of the steps, unless too few are possible.
func (w *world) takeSome(count int, steps []step) {
	// Each seed has its own mix, so that steps which are rare overall meet in some.
	var urn []step
	for _, s := range steps {
		if factor := pick(w, 1, 1, 3); !isLeftOut(s.name) {
			urn = append(urn, slices.Repeat([]step{s}, s.weight*factor)...)
		}
	}
	for n, draws := 0, 0; len(urn) > 0 && n < count && draws < 100*count; draws++ {
		if w.take(pick(w, urn...)) {
			n++
		}
	}
}

func (w *world) take(s step) bool {
	mark := len(w.journal)
	w.journal = append(w.journal, s.name)
	if isLeftOut(s.name) || s.most > 0 && w.taken[s.name] == s.most || !s.run(w) {
		w.journal = w.journal[:mark]
		return false
	}
	w.active.checkChanges()
	w.taken[s.name]++
	w.done.add(s.name)
	return true
}

func isLeftOut(step string) bool {
	return slices.Contains(strings.Split(*without, ","), step) || *only != "" && !slices.Contains(strings.Split(*only, ","), step)
}

func pick[T any](w *world, from ...T) T { return from[w.IntN(len(from))] }

func (w *world) oneIn(n int) bool { return w.IntN(n) == 0 }

// next returns a number that is higher than all before.
func (w *world) next() int {
	w.serial++
	return w.serial
}

func (w *world) note(format string, args ...any) {
	w.journal = append(w.journal, time.Now().Format("    15:04:05 ")+fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	w.difference = fmt.Sprintf(format, args...)
	w.t.FailNow()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// await waits until lacks returns "". Otherwise it fails with the last text.
func (w *world) await(lacks func() string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), wait.Limit)
	defer cancel()
	wait.Within(w.t, context.WithoutCancel(ctx), "a state", func() bool {
		text := lacks()
		if text != "" && ctx.Err() != nil {
			w.fail("after %v: %s", wait.Limit, text)
		}
		return text == ""
	})
}
