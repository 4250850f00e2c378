package export

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

const oneDay = 24 * time.Hour

func (w *world) editManifest(edit func(*manifest)) {
	editor := &writer{Reader: w.open()}
	editor.files = &faulty{Target: editor.files}
	edit(&editor.manifest)
	check(editor.commit(w.Context(), editor.manifest))
}

func (w *world) backdate(by time.Duration) {
	w.editManifest(func(m *manifest) {
		for i, run := range m.Runs {
			m.Runs[i].Finished, m.Runs[i].ElapsedMs = run.Finished.Add(-by), run.ElapsedMs-by.Milliseconds()
		}
	})
}

// expectKept takes the number and the buckets of each run.
func (w *world) expectKept(want ...string) {
	w.Helper()
	var got []string
	r := w.open()
	for _, run := range r.Runs() {
		line := fmt.Sprint(run.Number)
		for _, b := range must(r.Buckets(w.Context(), run)) {
			line += " " + b.Name
		}
		got = append(got, line)
	}
	w.equal("kept runs", want, got)
}

func TestParseKeep(t *testing.T) {
	for input, want := range map[string]time.Duration{
		"0": 0, "90d": 90 * oneDay, "12mo": 366 * oneDay, "1y2mo3d": 431 * oneDay, "1h30m": 90 * time.Minute, "1440m": oneDay,
		"12m": -1, "1y6m": -1, "6m15d": -1, "12M": -1, "-1y": -1, "-1h": -1, "1y-5d": -1, "999y": -1, "12": -1, "": -1,
	} {
		if got, err := ParseKeep(input); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q is %v, %v; want %v", input, got, err, want)
		}
	}
}

func TestRememberedPeriod(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keep, w.cfg.AcceptShorterKeep = 365*oneDay, false
	for month := range 3 {
		w.put("plain/ledger", fmt.Sprint(month))
		w.export()
		w.backdate(31 * oneDay)
	}
	expect := func(keep time.Duration, problems int64, runs int, period string) {
		t.Helper()
		w.cfg.Keep, w.cfg.KeepUnstated = keep, keep < 0
		result := w.expectProblems(&faulty{}, problems)
		w.states[result.Run] = w.live()
		w.equal("runs and period", fmt.Sprint(runs, period), fmt.Sprint(result.KeptRuns, result.Keep))
	}
	const unstated = -1
	expect(unstated, 0, 4, "365d")
	expect(30*oneDay, 1, 5, "365d")
	w.expectNotice("--accept-shorter-keep")

	w.editManifest(func(m *manifest) { m.KeepMs = nil })
	expect(unstated, 0, 6, "")
	w.expectNotice("does not remember")
	expect(30*oneDay, 1, 7, "")
	expect(100*oneDay, 0, 8, "100d")

	w.cfg.Keep = 40 * oneDay
	files := w.files()
	must(w.call(func(ctx context.Context, cfg Config) (Result, error) {
		p, err := DryRun(ctx, cfg, false)
		w.equal("runs that would expire", []int64{1}, p.ExpiredRuns)
		return Result{}, err
	}, refusing("", errInjected)))
	w.equal("files after a dry run", files, w.files())

	w.cfg.AcceptShorterKeep = true
	must(w.call(Prune, &faulty{}))
	expect(unstated, 0, 8, "100d")
	w.checkRuns()
}

func TestAmbiguousPeriodExpiresNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	exportInDoubt := func() {
		w.cfg.Keep, w.cfg.KeepDoubt = ParseKeep("30m")
		w.export()
		w.expectNotice("30m is ambiguous; write 30mo for months, or 0h30m for minutes")
	}
	exportInDoubt()
	_, known := w.open().Keep()
	w.equal("a new export has a period", false, known)
	w.cfg.Keep, w.cfg.KeepDoubt = oneDay, nil
	w.export()
	w.backdate(100 * oneDay)
	exportInDoubt()
	keep, _ := w.open().Keep()
	w.equal("the period", oneDay, keep)
	w.equal("kept runs", 3, len(w.open().Runs()))
}

func TestUnreadableObjectRetainsOnlyItsLastRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keep = 0
	w.put("plain/a", "readable")
	for night := range 4 {
		w.put("other/a", fmt.Sprint(night))
		w.put("plain/b", fmt.Sprint(night))
		if night == 0 {
			w.export()
			continue
		}
		w.put("plain/a", fmt.Sprint("large ", night))
		w.expectProblems(refusing("plain/a", target.ErrFileTooLarge), 1)
	}
	w.expectKept("1 plain", "4 other plain versioned")
	delete(w.states[1], "other/a")
	w.equal("the retained run", w.states[1], w.exported(w.open(), w.open().Runs()[0]))
	earlier := 0
	for file := range w.files() {
		if checkPath(file, versionsFolder) == nil {
			earlier++
		}
	}
	w.equal("files of earlier runs", 2, earlier)
	w.export()
	w.expectKept("5 other plain versioned")
	w.checkNoLeaks()
}

func TestFailingKeysRetainTheLastOnes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keep, w.cfg.Identities, w.cfg.AllowUnencrypted = 0, secretIdentities, true
	w.export()
	w.cfg.Identities = func(context.Context, *client.Client) ([]byte, []string, error) { return nil, nil, errInjected }
	w.expectProblems(&faulty{}, 1)
	w.expectProblems(&faulty{}, 1)
	w.expectKept("1", "3 plain versioned")
	w.equal("identities", "secret", string(must(w.open().Identities(w.Context(), w.open().Runs()[0]))))
}

func TestBucketsAreCommittedSeparately(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("plain/a", "1")
	w.put("versioned/a", "2")
	w.states[1] = w.live()
	if _, err := w.call(Write, refusing("versioned/", errInjected)); !errors.Is(err, errInjected) {
		t.Fatal(err)
	}
	w.expectKept("1 plain")
	w.equal("buckets without a copy", int64(1), w.open().Runs()[0].Problems)

	w.states[2] = w.live()
	w.put("plain/a", "3")
	if _, err := w.call(Write, refusing("plain/", target.ErrFull)); !errors.Is(err, target.ErrFull) {
		t.Fatal(err)
	}
	w.checkRuns()
	w.expectKept("1 plain", "2 plain versioned")

	// A reader of an unfinished run keeps its view when the run ends.
	var during *Reader
	w.put("versioned/a", "4")
	w.states[3] = w.live()
	w.cfg.Progress = func(p Progress) {
		if p.Done && p.Bucket == "plain" {
			during = w.open()
		}
	}
	w.export()
	run := during.Runs()[2]
	w.equal("the unfinished run", w.unfinishedState(run), w.exported(during, run))
}
