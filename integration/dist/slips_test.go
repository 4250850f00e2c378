//go:build scenarios

package dist_test

import (
	"flag"
	"fmt"
	"regexp"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	slipSeeds    = flag.Int("slips.seeds", 1, "how many seeds each test of slips runs, from ASHLAR_SEED on")
	onlyChapters = flag.String("slips.chapters", "", "make slips only in the chapters that match this regular expression, and leave out the others but the deployment")
	onlySlip     = flag.String("slips.kind", "", "draw only slips of this kind, or none")
)

// chapter is a task of the manual. It begins and ends with a cluster that is well.
type chapter struct {
	name string
	do   func(*operator)
}

// The full tier types the same lines with a root key, in TestSlipsWithEncryptedRoles.
func TestSlipsWithRoles(t *testing.T) {
	tier.Need(t, tier.Release)
	testSlips(t, roleChapters, func(uint64) bool { return false })
}

func TestSlipsWithEncryptedRoles(t *testing.T) {
	testSlips(t, roleChapters, func(uint64) bool { return true })
}

func TestSlipsWithServer(t *testing.T) {
	testSlips(t, serverChapters, func(seed uint64) bool { return seed%2 == 1 })
}

// testSlips goes through the chapters on one cluster for each seed. The first chapter deploys it.
func testSlips(t *testing.T, chapters []chapter, isEncrypted func(seed uint64) bool) {
	ctx := begin(t)
	chosen, err := regexp.Compile(*onlyChapters)
	check(t, err)
	first := chance.Seed(t)
	for i := range uint64(*slipSeeds) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			o := &operator{site: newSite(ctx, t), seed: first + i, words: map[string]string{}, drawn: map[string]int{}}
			o.isEncrypted = isEncrypted(o.seed)
			for place, c := range chapters {
				if place == 0 || chosen.MatchString(c.name) {
					t.Log("chapter", c.name)
					o.chapter, o.isCareful = c.name, !chosen.MatchString(c.name)
					c.do(o)
					o.judge()
				}
			}
			t.Log("slips:", o.drawn)
		})
	}
}
