package export

import (
	"errors"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestUnavailableFileComesBack(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent = nil
		for name, hides := range map[string]bool{"a": false, "b": true} {
			w.put("plain/"+name, name+"1")
			w.export()
			file := w.latestEntry("plain", name).Location()
			w.put("plain/"+name, name+"2")
			for range 2 {
				w.states[w.expectProblems(&faulty{rotten: file, hidesRotten: hides}, 1).Run] = w.live()
				w.checkRuns()
			}
			w.export()
			w.checkNoLeaks()
		}
	})
}

func TestUnavailableFileExpires(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent, w.cfg.Keep = nil, 0
		w.put("plain/a", "1")
		w.export()
		file := w.latestEntry("plain", "a").Location()
		w.delete("plain/a")
		w.expectProblems(&faulty{rotten: file}, 1)
		w.export()
		w.checkNoLeaks()
	})
}

func TestUnavailableNoncurrentVersionIsSentAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("versioned/a", "1")
	w.export()
	w.put("versioned/a", "2")
	w.exportTo(&faulty{rotten: "versioned/a"})
	w.checkNoLeaks()
}

func TestFailedRepairKeepsAnUnavailableFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for name, failure := range map[string]error{"plain/a": errInjected, "plain/b": errRotten, "plain/c": target.ErrFileTooLarge} {
		w.put(name, name)
		w.export()
		f := refusing(name, failure)
		f.rotten = name
		result, err := w.call(Write, f)
		if !errors.Is(err, errInjected) && (err != nil || result.Problems == 0) {
			t.Fatalf("the repair of %s has %d problems: %v", name, result.Problems, err)
		}
		w.states[result.Run] = w.live()
		w.delete(name)
		w.export()
	}
}

func TestUnavailableFileRetainsItsRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("versioned/a", "readable")
	w.export()
	w.cfg.Keep = 0
	w.purgeNewest("a")
	w.put("versioned/a", "large")
	f := refusing("versioned/", target.ErrFileTooLarge)
	f.rotten = "versioned/a"
	w.expectProblems(f, 2)
	w.expectKept("1 versioned", "2 plain versioned")
	w.equal("the retained run", w.states[1], w.exported(w.open(), w.open().Runs()[0]))
}
