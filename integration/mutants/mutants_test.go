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
	// A stop and a vote follow what survives.
	{"findOnlyCopies", "metaserver/api/stopping", "TestDecide"},
	{"findUnreliableCopies", "metaserver/api/stopping", "TestDecide"},
	{"seatsMirror", "metaserver/replica/suffrage", "TestNext"},
	// A word has one meaning, or it is refused.
	{"CheckPeriod", "cmd/ashlar/cli", "TestEveryPeriodRefusesLoneMinutes"},
	{"listKeysNamed", "cmd/ashlar/cli", "TestEveryKeyNameRefusesATwin"},
	{"HasName", "cmd/ashlar/cli", "TestEveryPlaceSparesItsNeighbors"},
	{"refuseWriteToOtherBucket", "client/s3", "TestBucketBeforeAKnownHost"},
	// A source of access remembers what it has said.
	{"repeats", "cmd/internal/setup/apply", "TestAnUnchangedSourceWidensNothing"},
	{"planRemovals", "cmd/internal/setup/apply", "TestEveryKindEndsWhenItIsRemoved"},
	// Whatever moves a bucket or a key asks who gains.
	{"Gains", "cmd/ashlar/cli", "TestEveryMoveAsksWhoGains"},
	{"handOverACL", "metaserver/state", "TestHandoverClosesACLsToThePreviousOwner"},
	// A first copy has a gap, and no event is dropped with its bucket.
	{"findFirstCopy", "cmd/internal/copy/export/restore", "TestEveryFirstCopyHasAGap"},
	{"guardUndelivered", "metaserver/state", "TestBucketOutlastsItsUndeliveredEvents"},
	// Tags and ACLs are part of an object's state.
	{"rewindAttributes", "metaserver/state", "TestEveryUseOfThePastHasItsAttributes"},
	{"undoAttributes", "metaserver/state", "TestUndoTakesBackOnlyTheSendersAttributes"},
	// A credential has only the rights and the readers that it needs.
	{"rolesOfClientPath", "metaserver/api", "TestEachRoleHasOnlyTheRoutesThatItNeeds"},
	{"mayPrintSecret", "integration/server", "TestALogGetsNoSecret"},
	// A change applies whole, and to what its sender saw.
	{"draftStorage", "metaserver/state", "TestABucketChangesWithItsStorageOrNotAtAll"},
	{"checkShown", "cmd/internal/console", "TestNoFormChangesANamesake"},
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
