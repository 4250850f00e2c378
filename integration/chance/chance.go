// Package chance gives a test its random numbers. The tiers quick and ci have fixed seeds, so that everybody gets the
// same result, and higher tiers draw new ones. The variable ASHLAR_SEED overrides both, so that a failure can be repeated.
// ASHLAR_SEED=fixed gives every tier the fixed seeds, as .ci/full does. A number after that word gives other ones, which are
// the same in each run: .ci/search keeps them for a round.
package chance

import (
	"flag"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// given counts the fixed seeds of each test, so that a test that asks twice gets two different ones.
var given struct {
	sync.Mutex
	byName map[string]uint64
}

// Seed prints a seed and returns it.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := choose(t.Name())
	t.Logf("ASHLAR_SEED=%d", seed)
	return seed
}

// New returns a source that is not safe for concurrent use, and prints its seed.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// SeedRapid gives the property tests of package rapid their seed, which they print when they fail. Call it from an init
// function, so that -rapid.seed has priority.
func SeedRapid() {
	if err := flag.Set("rapid.seed", strconv.FormatUint(choose("rapid"), 10)); err != nil {
		panic(err)
	}
}

func choose(name string) uint64 {
	if seed, err := strconv.ParseUint(os.Getenv("ASHLAR_SEED"), 10, 64); err == nil {
		return seed
	}
	variant, isFixed := strings.CutPrefix(os.Getenv("ASHLAR_SEED"), "fixed")
	if tier.Includes(tier.Full) && !isFixed {
		return rand.Uint64()
	}
	given.Lock()
	defer given.Unlock()
	if given.byName == nil {
		given.byName = map[string]uint64{}
	}
	given.byName[name]++
	return uint64(crc32.ChecksumIEEE([]byte(name+variant))) + given.byName[name]
}
