package export

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/ashlar/ashlar/protocol"
)

// pageStart returns a name that begins a catalog file.
func pageStart(prefix string) string {
	for i := 0; ; i++ {
		if name := prefix + strconv.Itoa(i); xxhash.Sum64String(name)%averagePageNames == 0 {
			return name
		}
	}
}

func TestRebuildCatalog(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"a", "deleted", pageStart("m"), "z"} {
		w.put("plain/"+name, "1")
	}
	w.export()
	replaced := w.latestEntry("plain", "a")
	w.put("plain/a", "2")
	w.export()
	w.delete("plain/deleted")
	check(os.WriteFile(w.path(w.open().manifest.Catalogs["plain"].Pages[0].File), nil, 0o600))
	w.expectProblems(&faulty{}, 2)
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
