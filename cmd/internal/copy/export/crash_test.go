package export

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

func inBothModes(t *testing.T, test func(*world)) {
	t.Run("clear", func(t *testing.T) { test(newWorld(t)) })
	t.Run("encrypted", func(t *testing.T) {
		tier.Need(t, tier.Full)
		w := newWorld(t)
		w.cfg.Keys = newKeys()
		test(w)
	})
}

func inBothScopes(t *testing.T, test func(*world)) {
	t.Run("full", func(t *testing.T) { inBothModes(t, test) })
	t.Run("incremental", func(t *testing.T) {
		inBothModes(t, func(w *world) {
			w.beIncremental()
			test(w)
		})
	})
}

func TestFailureAtEveryOperation(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	inBothScopes(t, func(w *world) {
		for _, name := range []string{"plain/same", "plain/changed", "plain/file", "plain/dir/gone", "versioned/a", "versioned/b"} {
			w.put(name, "old "+name)
		}
		w.delete("versioned/b")
		w.export()
		first := w.TempDir()
		check(os.CopyFS(first, os.DirFS(w.dir)))
		w.delete("plain/file")
		w.delete("plain/dir/gone")
		w.purgeNewest("b")
		w.put("plain/moved", "old plain/dir/gone")
		for _, name := range []string{"plain/changed", "plain/file/below", "plain/dir", "versioned/a", "versioned/a"} {
			w.put(name, "new "+name)
		}
		second := w.live()
		w.cfg.Keep = 0
		// The tier ci tries a sample of the combinations.
		const kinds = 4
		stride := tier.Sample(29, 1, 1)
		if w.cfg.Keys != nil { // Each operation still fails in at least one way, and the search draws the others.
			stride = tier.Sample(29, kinds-1, 1)
		}
		for i := chance.New(w).IntN(stride); ; i += stride {
			check(os.RemoveAll(w.dir))
			check(os.CopyFS(w.dir, os.DirFS(first)))
			w.states[2] = second
			f, powerCut := &faulty{failAt: 1 + i/kinds, takesEffect: i%2 == 1, once: i%kinds == 2}, i%kinds == 3
			_, err := w.call(Write, f)
			if f.count < f.failAt {
				check(err)
				return
			}
			if w.Logf("case %d", i); !errors.Is(err, errInjected) {
				w.Fatalf("operation %d has failed, and the run returns %v", f.failAt, err)
			}
			if powerCut {
				f.cutPower()
			}
			w.checkRuns()
			for _, file := range w.export() {
				if slices.Contains(f.sent, file) && (!powerCut || !slices.Contains(f.unsynced, file)) {
					w.Fatalf("%s had arrived, and was sent again", file)
				}
			}
			if w.checkNoLeaks(); w.cfg.Keys == nil {
				w.expectFile("plain/file/below", "new plain/file/below")
				w.expectFile("plain/dir", "new plain/dir")
				w.expectFile("versioned/b", "old versioned/b")
			}
		}
	})
}

// All contents have one size, so that only their checksums tell them apart.
func TestRandomChangesAndInterruptions(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		random := chance.New(w)
		w.cfg.PortableNames = random.IntN(2) == 0
		w.export()
		names, buckets := []string{"a", "A", "a/b", "A/c", "../d"}, []string{"plain", "versioned"}
		for round := range tier.Sample(8, 60, 2000) {
			for i := range random.IntN(4) {
				switch bucket, name := buckets[random.IntN(2)], names[random.IntN(len(names))]; random.IntN(6) {
				case 0:
					w.delete(bucket + "/" + name)
				case 1, 2:
					w.purgeNewest(name)
				case 3:
					err := w.c.SetAttributes(w.Context(), bucket, name, client.AttributeChange{Tags: client.Tags{"round": fmt.Sprint(round)}})
					if !errors.Is(err, client.ErrNotFound) {
						check(err)
					}
				default:
					w.put(bucket+"/"+name, fmt.Sprintf("%06d %d", round*random.IntN(2), i)) // Some content recurs.
				}
			}
			last, next, run := w.open().manifest.Runs.last().Number, w.live(), Write
			w.cfg.Keep, w.cfg.Buckets = time.Duration(random.IntN(4))*time.Hour, nil
			switch random.IntN(8) {
			case 0:
				run = Prune
			case 1:
				w.cfg.Buckets = []string{"versioned"}
				maps.DeleteFunc(next, func(name string, _ []string) bool { return strings.HasPrefix(name, "plain/") })
				for name, versions := range w.states[last] {
					if strings.HasPrefix(name, "plain/") {
						next[name] = versions
					}
				}
			}
			w.states[last+1] = next
			f := &faulty{failAt: 10 + random.IntN(200), takesEffect: random.IntN(2) == 0}
			if _, err := w.call(run, f); !errors.Is(err, errInjected) {
				check(err)
			}
			if w.cfg.Buckets == nil {
				w.equal("notices", "", w.notices)
			}
			if random.IntN(2) == 0 {
				f.cutPower()
			}
			w.checkRuns()
		}
		w.cfg.Buckets = nil
		w.export()
		w.checkNoLeaks()
	})
}

func refusing(prefix string, err error) *faulty {
	return &faulty{refuse: func(name string) error {
		if strings.HasPrefix(name, prefix) {
			return err
		}
		return nil
	}}
}

func TestLeftoversOfAKilledFirstRun(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(w *world) {
		w.put("plain/a", "1")
		w.put("short-lived/a", "2")
		if _, err := w.call(Write, refusing(runsFolder, target.ErrFull)); !errors.Is(err, target.ErrFull) {
			w.Fatal(err)
		}
		killed := &writer{Config: w.cfg, Reader: w.open()}
		killed.Target = killed.files
		must(w.c.CreateSnapshot(w.Context(), "plain", killed.snapshotName()))
		w.delete("short-lived/a")
		must(w.c.DeleteBucket(w.Context(), "short-lived"))
		journal := must(killed.listJournals(w.Context()))[killed.folderOf("plain")]
		check(os.WriteFile(w.path(journal[0].file), []byte("damaged"), 0o600))
		w.equal("sent", 0, len(w.export()))
		w.expectNotice("is damaged")
		w.checkNoLeaks()
	})
}
