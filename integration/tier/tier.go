// Package tier chooses how much the tests do. One variable decides, ASHLAR_TIER:
//
//	quick    the default: what `go test ./...` does
//	ci       also the dear tests, and most that start a cluster: .ci/run
//	full     also long scenarios, every fault and all S3 clients: .ci/search, and a sample in .ci/full
//	release  also the largest sizes: make release-check
//
// Each tier includes those above it. Only tests and their harnesses import this package.
package tier

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
)

// Variable names the environment variable that chooses the tier.
const Variable = "ASHLAR_TIER"

// Tier is an amount of testing.
type Tier int

// The tiers, from the least to the most.
const (
	Quick Tier = iota
	CI
	Full
	Release
)

var names = []string{Quick: "quick", CI: "ci", Full: "full", Release: "release"}

// current panics on an unknown name, because a typo must not pass for a green full run.
func current() Tier {
	name := os.Getenv(Variable)
	if name == "" {
		return Quick
	}
	i := slices.Index(names, name)
	if i < 0 {
		panic(fmt.Sprintf("%s=%s: the tiers are %v", Variable, name, names))
	}
	return Tier(i)
}

// Includes reports whether this run does the tests of the tier.
func Includes(least Tier) bool { return current() >= least }

// Need skips a test that belongs to a higher tier than this run.
func Need(t testing.TB, least Tier) {
	t.Helper()
	if !Includes(least) {
		t.Skipf("takes long; %s=%s runs it", Variable, names[least])
	}
}

// Pick returns the size that belongs to this run's tier. The tier CI has the quick tier's sizes.
func Pick[T any](quick, full, release T) T {
	return []T{Quick: quick, CI: quick, Full: full, Release: release}[current()]
}

// Sample is like Pick, for how many cases of one kind a test tries. The race detector is up to ten times slower, and
// learns little from repetitions, so it gets the quick tier's sample in every tier.
func Sample[T any](quick, full, release T) T {
	if Raced {
		return quick
	}
	return Pick(quick, full, release)
}

// NeedProgram skips a test whose program is not on the PATH. It fails instead where the
// scripts in .ci have installed the programs: in CI, and from the full tier on.
func NeedProgram(t testing.TB, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err == nil {
		return
	}
	if Includes(Full) || os.Getenv("CI") == "true" {
		t.Fatalf("%s is not on the PATH; .ci/tools installs it", name)
	}
	t.Skipf("%s is not installed", name)
}

// NeedLinux skips a test on other systems. feature names what the test uses, such as "/proc".
func NeedLinux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("needs Linux, for %s", feature)
	}
}
