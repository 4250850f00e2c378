//go:build scenarios

package product

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	binary      = flag.String("product.binary", "", "the ashlar command to test (default: built from this tree)")
	firstSeed   = flag.Uint64("product.seed", 0, "the first seed; 0 draws one")
	seedCount   = flag.Uint64("product.seeds", 2, "the number of seeds")
	atOnce      = flag.Int("product.at-once", 3, "the number of seeds that run at the same time")
	stepCount   = flag.Int("product.steps", 60, "the number of steps of a seed")
	encrypted   = flag.Uint64("product.encrypted", 3, "every so many seeds use encrypted folders; 1: all, 0: none")
	upgraded    = flag.Uint64("product.upgraded", 4, "every so many seeds of TestProduct begin on the last release; 1: all, 0: none")
	without     = flag.String("product.without", "", "names of steps to leave out, with commas between them")
	printsSteps = flag.Bool("product.print", false, "print the steps of seeds that pass, too")
	only        = flag.String("product.only", "", "names of the only steps to take, with commas between them")
)

const (
	// maxAttempts bounds the runs of one seed that end with an unknown outcome.
	maxAttempts = 3
	// The disks are in memory if it has room, because nothing here cuts the power.
	memoryFolder, bytesPerSeed = "/dev/shm", 2 << 30
)

func TestMain(m *testing.M) {
	flag.Parse()
	if !tier.Includes(tier.Full) || tier.Raced {
		os.Exit(m.Run())
	}
	if *binary != "" {
		os.Exit(machines.Main(m.Run))
	}
	os.Exit(cluster.Main(func(built string) int {
		*binary = built
		return m.Run()
	}))
}

func TestProduct(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	var oldRelease string
	if *upgraded > 0 {
		oldRelease = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	}
	runSeeds(t, func(w *world) { w.runTwoSites(oldRelease) })
}

func TestStatusPromise(t *testing.T) {
	tier.Need(t, tier.Full)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
	runSeeds(t, (*world).runChanges)
}

func runSeeds(t *testing.T, run func(*world)) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	for name := range strings.SplitSeq(*without+","+*only, ",") {
		if name != "" && !slices.ContainsFunc(slices.Concat(allSteps(), changeSteps, lastLossSteps, []step{disasterStep}), func(s step) bool { return s.name == name }) {
			t.Fatalf("no step has the name %q", name)
		}
	}
	if hasRoom(memoryFolder, uint64(*atOnce)*bytesPerSeed) {
		t.Setenv("GOTMPDIR", memoryFolder)
	}
	first := *firstSeed
	if first == 0 {
		first = 1 + chance.New(t).Uint64N(1e9)
	}
	var (
		next    atomic.Uint64
		workers sync.WaitGroup
		done    tally
	)
	for range *atOnce {
		workers.Go(func() {
			for n := next.Add(1); n <= *seedCount; n = next.Add(1) {
				runSeed(t, first+n-1, &done, run)
			}
		})
	}
	workers.Wait()
	t.Logf("steps done: %v", done.counts)
}

func hasRoom(folder string, bytes uint64) bool {
	fs, err := durable.OpenReal(folder)
	if err != nil {
		return false
	}
	defer fs.Close()
	space, err := fs.Space()
	return err == nil && space.Free >= bytes
}

// runSeed begins again if an S3 write has got 503 or no response. S3 does not say whether it was stored, so the model
// cannot say what is right after it.
func runSeed(t *testing.T, seed uint64, done *tally, run func(*world)) {
	for range maxAttempts {
		skipped := false
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			defer func() { skipped = t.Skipped() }()
			run(newWorld(t, seed, done))
		})
		if !skipped {
			return
		}
	}
	t.Errorf("seed %d has ended %d times with an unknown outcome", seed, maxAttempts)
}

// tally counts the steps of all seeds, by name.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[name]++
}
