package mutants

import (
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var triesMutants = flag.Bool("mutants", false, "build the product with mutants, and check that the test of each fails")

var catchers = []struct{ function, pkg, test string }{
	// What is absent, unfinished or outdated gives an error.
	{"FindBucketGap", "client/s3", "TestUnfinishedForkIsNotShort"},
	{"findAbsence", "client/s3", "TestMissingBucketIsNotEmpty"},
	{"findRunningReturn", "metaserver/state", "TestBucketThatReturnsHasAGapUntilItsJobEnds"},
	{"refuseLeftBehind", "integration/server", "TestTheOldFolderOfAMovedStoreIsRefused"},
	{"refuseMistypedFolder", "integration/server", "TestAMistypedFolderWithTheSameKeyIsRefused"},
	// A job is refused before it starts, or it ends whole.
	{"guardPeaks", "metaserver/state", "TestPrecheckRefusesExactlyTheJobsThatFail"},
	// A change of redundancy takes neither the clients' space nor protection that nobody has given up.
	{"hasLostRedundancy", "integration/sim/repair", "TestChangesOfRedundancy"},
	{"awaitsConversion", "integration/sim/repair", "TestChangesOfRedundancy"},
	{"keepsCopiesUntilCoded", "integration/sim/repair", "TestChangesOfRedundancy"},
	{"judge", "metaserver/space", "TestPlansOfABucket"},
	{"whyJoinWaits", "metaserver/space", "TestANodeThatIsTooSmallWaits"},
}

// TestMutants requires that the same test binary passes without a mutant, and fails with it.
func TestMutants(t *testing.T) {
	if !*triesMutants {
		t.Skip("`make mutants` runs it")
	}
	b := NewBuild(t, "../..")
	binaries := map[string]string{}
	for _, c := range catchers {
		if binaries[c.pkg] == "" {
			binaries[c.pkg] = b.compile(t, c.pkg, "test", "-c", "-vet=off")
		}
	}
	t.Setenv("ASHLAR_TIER", "ci")
	t.Setenv("ASHLAR_TEST_BINARY", b.Command)
	t.Setenv("RAPID_NOFAILFILE", "true")
	t.Setenv(Variable, "")
	for _, c := range catchers {
		t.Run(c.function, func(t *testing.T) {
			expect := func(verdict, otherwise string) {
				run := exec.CommandContext(t.Context(), binaries[c.pkg], "-test.v", "-test.timeout=10m", "-test.run=^"+c.test+"$")
				run.Dir = filepath.Join(b.top, c.pkg)
				out, err := run.CombinedOutput()
				if !strings.Contains(string(out), "--- "+verdict+": "+c.test+" (") {
					t.Fatalf("%s %s: %v\n%s", c.test, otherwise, err, out)
				}
			}
			expect("PASS", "must pass without the mutant")
			Choose(t, c.function)
			expect("FAIL", "has not noticed the mutant")
		})
	}
}
