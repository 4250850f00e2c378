package past_test

import (
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/past"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/metaserver/state"
)

var (
	seeds = flag.Uint64("past.seeds", 0, "how many seeds TestEveryMomentEqualsTheModel runs; 0 means those of the tier")
	first = flag.Uint64("past.first", 1, "the first seed")
)

// coveredSeeds are enough for every event.
const coveredSeeds = 60

func TestEveryMomentEqualsTheModel(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = tier.Pick[uint64](3, coveredSeeds, 2000)
	}
	counts := map[string]int{}
	for seed := *first; seed < *first+count; seed++ {
		r := past.Run(seed, state.Open)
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
	for _, event := range []string{
		"moment read", "moment refused", "date found", "lost version", "object only in snapshots",
		"commit", "append-upload", "copy-page", "delete", "delete-versions", "undelete", "copy-prefix-step", "delete-prefix-step",
		"update-bucket", "create-snapshot", "delete-snapshot", "empty-trash", "trim-past", "unreference", "start-generation",
		"restore done", "copy of the past done", "copy of a published snapshot done", "job lapsed", "later write spared", "deleted by a restore",
		"published snapshot read", "change of a published snapshot", "snapshot in use",
		"scheduled snapshot taken", "scheduled snapshot pruned", "kept for its hour", "kept for its use",
	} {
		if count >= coveredSeeds && counts[event] == 0 {
			t.Errorf("never happened: %s", event)
		}
	}
}
