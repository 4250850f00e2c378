package past_test

import (
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/past"
	"github.com/ashlar/ashlar/integration/sim/seeded"
)

var (
	seeds = flag.Uint64("past.seeds", 0, "how many seeds TestEveryMomentEqualsTheModel runs; 0 means those of the tier")
	first = flag.Uint64("past.first", 1, "the first seed")
)

func TestEveryMomentEqualsTheModel(t *testing.T) {
	events := []string{
		"moment read", "moment refused", "date found", "lost version", "object only in snapshots",
		"commit", "append-upload", "copy-page", "delete", "delete-versions", "undelete", "copy-prefix-step", "delete-prefix-step",
		"update-bucket", "create-snapshot", "delete-snapshot", "empty-trash", "trim-past", "unreference", "start-generation",
		"restore done", "restore of a deleted bucket done", "copy of the past done", "copy of a published snapshot done", "job lapsed", "later write spared", "deleted by a restore",
		"published snapshot read", "change of a published snapshot", "snapshot in use",
		"scheduled snapshot taken", "scheduled snapshot pruned", "kept for its hour", "kept for its use",
	}
	for _, event := range seeded.RunSeeds(t, past.Run, *first, *seeds, events) {
		t.Errorf("never happened: %s", event)
	}
}
