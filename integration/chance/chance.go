// Package chance gives a test its random numbers. The test prints its seed, and takes it again from the variable
// ASHLAR_SEED, so that a failure can be repeated.
package chance

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// New returns a source that is not safe for concurrent use.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv("ASHLAR_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Logf("ASHLAR_SEED=%d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}
