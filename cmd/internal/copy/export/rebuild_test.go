package export

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func (w *world) destroyPage(p page) {
	check(os.WriteFile(w.path(p.File), nil, 0o600))
	check(os.Remove(w.path(copyOf(p.File))))
}

func TestRebuildCatalog(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.tuning.pageSize = tinyPages
	for _, name := range []string{"a", "deleted", "m", "z"} {
		w.put("plain/"+name, "1")
	}
	w.export()
	replaced := w.latestEntry("plain", "a")
	w.put("plain/a", "2")
	w.export()
	w.delete("plain/deleted")
	w.destroyPage(w.pages("plain")[0])
	w.expectProblems(&faulty{}, 1)
	w.expectNotice("--rebuild-catalog")

	for _, w.cfg.RebuildCatalog = range []bool{true, false} {
		w.expectProblems(&faulty{}, 0)
		r := w.open()
		w.equal("the new run", w.live(), w.exported(r, r.manifest.Runs.last()))
		for prefix, want := range map[string][]protocol.Kind{"": {protocol.Corrupt, 0, 0}, "d": {protocol.Corrupt}, "z": {0}} {
			var got []protocol.Kind
			for _, err := range r.Versions(w.Context(), r.Runs()[0], "plain", prefix) {
				got = append(got, protocol.KindOf(err))
			}
			w.equal("the first run below "+prefix, want, got)
		}
		w.expectFile("plain/a", "2")
		w.expectFile(replaced.File, "1")
		w.equal("copies of the deleted object", 1, len(must(filepath.Glob(w.path(displacedFolder+"/*/plain/deleted")))))
	}

	check(os.Remove(w.path(w.open().manifest.Runs.last().Buckets.File)))
	check(os.Remove(w.path(copyOf(w.open().manifest.Runs.last().Buckets.File))))
	w.cfg.Buckets = []string{"versioned"}
	w.expectRefusal("must copy bucket plain")
	w.cfg.Buckets = nil
	w.expectProblems(&faulty{}, 1)

	check(os.RemoveAll(w.path(displacedFolder)))
	w.cfg.Keep = 0
	w.export()
	w.checkNoLeaks()
}
