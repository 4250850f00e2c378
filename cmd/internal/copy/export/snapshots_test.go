package export

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
)

func TestSnapshotsOfKilledRuns(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.export()
	const foreign = "export-00000000-00000000"
	must(w.c.CreateSnapshot(w.Context(), "versioned", foreign))
	w.cfg.Buckets = []string{"plain"}
	expectRemoval := func(when string, next func()) {
		killed := &writer{Reader: w.open()}
		killed.Target = killed.files
		must(w.c.CreateSnapshot(w.Context(), "versioned", killed.snapshotName()))
		next()
		w.equal("snapshots after "+when, 1, len(must(w.c.Past(w.Context(), "versioned")).Snapshots))
		w.expectNotice(foreign)
	}
	expectRemoval("pruning", func() { must(w.call(Prune, &faulty{})) })
	expectRemoval("a run that fails in an earlier bucket", func() {
		w.put("plain/a", "1")
		_, err := w.call(Write, refusing("plain/a", errInjected))
		w.equal("the run fails", true, err != nil)
	})
	expectRemoval("a move of the export", func() {
		moved := filepath.Join(t.TempDir(), "moved")
		check(os.Rename(w.dir, moved))
		w.dir = moved
		w.export()
	})
	expectRemoval("a replacement of the disk", func() {
		check(os.RemoveAll(w.dir))
		check(os.Mkdir(w.dir, 0o700))
		w.expectRefusal("not mounted")
		must(lastrun.Forget(w.Context(), w.c, w.dir))
		w.export()
	})
}
