//go:build scenarios

package rights

import (
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/mutants"
)

var triesMutants = flag.Bool("mutants", false, "build a command with mutants, and check that the model notices each")

// catchers has the steps that notice each mutant, and the rule that it breaks.
var catchers = []struct {
	function, breaks string
	steps            []step
}{
	{"isBoundTo", nameIsNoIdentity, []step{(*story).reuseBucketName}},
	{"WasNameUsed", nameIsNoIdentity, []step{(*story).reuseUserName, (*story).reuseRoleName}},
	{"retireSecret", takenIsGone, []step{(*story).startWithOldSecret}},
	{"planFormerFirstKeys", takenIsGone, []step{(*story).changeSecret}},
	{"revokeFormerLogins", takenIsGone, []step{(*story).swapDisk}},
	{"protectPublication", copyIsNoMoreOpen, []step{(*story).publishSnapshot}},
}

func TestMutants(t *testing.T) {
	if !*triesMutants {
		t.Skip("`make mutants` runs it")
	}
	defer func(plain string) { ashlar = plain }(ashlar)
	ashlar = mutants.NewBuild(t, "../..").Command
	for _, m := range catchers {
		t.Run(m.function, func(t *testing.T) {
			mutants.Choose(t, m.function)
			rule, how := newStory(newWorld(t, rand.New(rand.NewPCG(quickSeed, 0)))).play(m.steps...)
			t.Log(how)
			if rule != m.breaks {
				t.Errorf("the broken rule is %q, not %q", rule, m.breaks)
			}
		})
	}
}
