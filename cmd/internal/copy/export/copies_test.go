package export

import (
	"os"
	"strings"
	"testing"
)

func (w *world) flipBit(file string, offset int) {
	data := must(os.ReadFile(w.path(file)))
	data[offset] ^= 2
	check(os.WriteFile(w.path(file), data, 0o600))
}

func (w *world) badCopies() (reports string) {
	check(w.open().CheckCopies(w.Context(), func(err error) error { reports += err.Error(); return nil }))
	return reports
}

func TestOneDamagedCopy(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(w *world) {
		w.put("plain/a", "1")
		w.export()
		manifest, run := w.open().withSuffix(manifestPath), w.open().Runs()[0].Buckets.File
		for _, file := range []string{manifest, copyOf(manifest), run, copyOf(run)} {
			for _, damage := range []func(){
				func() { w.flipBit(file, len(`{"format":`)) },
				func() { w.flipBit(file, 50) }, // in the checksum, or in the recipient stanza of age
				func() { check(os.Remove(w.path(file))) },
			} {
				damage()
				w.checkRuns()
				w.equal("the check names "+file, true, strings.Contains(w.badCopies(), file))
				w.equal("the reader has used the copy", file == manifest, w.open().ManifestDamage() != nil)
				must(w.call(Prune, &faulty{}))
				w.expectNotice(file)
				w.equal("damage after the repair", "", w.badCopies())
			}
		}
		w.flipBit(manifest, 200)
		w.flipBit(copyOf(manifest), 200)
		w.expectRefusal(copyOf(manifest))
	})
}

func TestOutdatedCopyOfTheManifest(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keep = 0
	w.put("plain/a", "1")
	w.export()
	w.put("plain/a", "2")
	_, err := w.call(Write, refusing(copyOf(manifestPath), errInjected))
	w.equal("a run without the copy fails", true, err != nil)
	w.equal("damage", "", w.badCopies())
	w.flipBit(manifestPath, 50)
	w.checkRuns()
	w.export()
	w.checkNoLeaks()

	check(os.WriteFile(w.path(manifestPath), []byte(`{"format":3}`), 0o600))
	w.expectRefusal("upgrade this program")
}

func TestManifestOlderThanItsCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.export()
	old := must(os.ReadFile(w.path(manifestPath)))
	w.put("plain/a", "1")
	w.export()
	check(os.WriteFile(w.path(manifestPath), old, 0o600))
	w.expectRefusal("has run 2")
	check(os.Rename(w.path(copyOf(manifestPath)), w.path(manifestPath)))
	w.export()
	w.equal("runs", 3, len(w.open().Runs()))
}
