//go:build scenarios || mutants

package locks_test

import (
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/locks"
	"github.com/ashlar/ashlar/integration/sim/seeded"
)

var (
	seeds = flag.Uint64("locks.seeds", 0, "how many seeds TestNoLockedVersionGoesEarly runs; 0 means those of the tier")
	first = flag.Uint64("locks.first", 1, "the first seed")
)

func TestNoLockedVersionGoesEarly(t *testing.T) {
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
	for _, event := range seeded.RunSeeds(t, locks.Run, *first, *seeds, events) {
		t.Errorf("never happened beside a locked version: %s; let drawCommand make it", event)
	}
}

// neverDone has the commands that this world can only refuse, and why. Every other command must succeed, also a new one.
var neverDone = map[string]string{
	"bootstrap":          "the cluster exists",
	"require-encryption": "its members have plain folders",
}
