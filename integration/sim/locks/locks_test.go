package locks_test

import (
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/locks"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	seeds = flag.Uint64("locks.seeds", 0, "how many seeds TestNoLockedVersionGoesEarly runs; 0 means those of the tier")
	first = flag.Uint64("locks.first", 1, "the first seed")
)

// coveredSeeds are enough for every event.
const coveredSeeds = 60

func TestNoLockedVersionGoesEarly(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = tier.Pick[uint64](3, coveredSeeds, 2000)
	}
	counts := map[string]int{}
	for seed := *first; seed < *first+count; seed++ {
		r := locks.Run(seed, state.Open)
		if r.Failure != "" {
			for _, step := range r.Trace[max(len(r.Trace)-20, 0):] {
				t.Log(step)
			}
			t.Fatalf("seed %d: %s", seed, r.Failure)
		}
		for event, n := range r.Counts {
			counts[event] += n
		}
	}
	t.Logf("%d seeds from %d: %v", count, *first, counts)
	if count < coveredSeeds {
		return
	}
	events := []string{
		"version locked", "version bypassed", "version released by delete-versions", "version released by expire", "resumed", "stripe sealed",
		"set-lock locked", "set-redundancy locked", "put-settings locked", "change-layout locked", "remove-node locked",
	}
	for _, command := range locks.Commands() {
		if neverDone[command] == "" {
			events = append(events, command+" done")
		} else {
			events = append(events, command+" sent")
		}
	}
	for _, event := range events {
		if counts[event] == 0 {
			t.Errorf("never happened beside a locked version: %s; let drawCommand make it", event)
		}
	}
}

// neverDone has the commands that this world can only refuse, and why. Every other command must succeed, also a new one.
var neverDone = map[string]string{
	"bootstrap": "the cluster exists",
}
