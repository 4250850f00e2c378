//go:build scenarios || mutants

package past_test

import (
	"cmp"
	"flag"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/past"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	seeds = flag.Uint64("past.seeds", 0, "how many seeds each test runs; 0 means those of the tier")
	first = flag.Uint64("past.first", 1, "the first seed")
)

func TestEveryMomentEqualsTheModel(t *testing.T) {
	events := []string{
		"moment read", "moment refused", "date found", "date found in versions", "lost version", "lost date", "object only in snapshots",
		"commit", "append-upload", "copy-page", "delete", "delete-versions", "undelete", "copy-prefix-step", "delete-prefix-step",
		"update-bucket", "create-snapshot", "delete-snapshot", "empty-trash", "trim-past", "unreference", "start-generation",
		"restore done", "restore of a deleted bucket done", "copy of the past done", "copy of a published snapshot done", "job lapsed", "later write spared", "deleted by a restore",
		"published snapshot read", "change of a published snapshot", "snapshot in use",
		"scheduled snapshot taken", "scheduled snapshot pruned", "kept for its hour", "kept for its use", "preview compared",
		"moved out of a snapshot", "set-attributes",
	}
	for _, event := range seeded.RunSeeds(t, past.Run, *first, *seeds, events) {
		t.Errorf("never happened: %s", event)
	}
}

func TestEverySecondEqualsTheModelOrIsRefused(t *testing.T) {
	read, refused := 0, 0
	run := func(seed uint64, open seeded.Open) seeded.Result {
		r := past.RunSeconds(seed, open)
		read += r.Counts["second read"]
		refused += r.Counts["second refused"]
		return r
	}
	events := []string{
		"second read", "second incomplete", "second from the trash", "second restored", "version expired", "clock set",
		"delete-versions", "undelete", "create-snapshot", "import", "preview compared",
	}
	for _, event := range seeded.RunSeeds(t, run, *first, cmp.Or(*seeds, tier.Pick[uint64](8, 60, 2000)), events) {
		t.Errorf("never happened: %s", event)
	}
	// These are seconds of which every object is left. A removed marker, a wrong clock or a merged gap can still hide them.
	if refused > read/10 {
		t.Errorf("%d seconds were refused although their objects are left, and only %d were read", refused, read)
	}
}

func TestEveryUndoEqualsTheOracle(t *testing.T) {
	events := []string{
		"step compared", "name taken back", "name changed again", "quota exceeded", "snapshot restored", "version expired",
		"RESTORE", "DELETE", "UNCHANGED", "CHANGED_BY_OTHER", "DROPS_ATTRIBUTES", "VERSION_GONE", "tags taken back",
		"append-upload", "delete-versions", "undelete", "delete-prefix-step", "copy-prefix", "empty-trash", "moved out of the trash",
	}
	for _, event := range seeded.RunSeeds(t, past.RunUndo, *first, cmp.Or(*seeds, tier.Pick[uint64](6, 60, 2000)), events) {
		t.Errorf("never happened: %s", event)
	}
}
