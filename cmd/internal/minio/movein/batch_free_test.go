package movein

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

func (b *bed) mark(deletions int64) {
	for _, drive := range b.drives {
		must(b.T, os.MkdirAll(filepath.Join(drive, StoreFolder), 0o700))
	}
	must(b.T, markFreed(b.drives, deletions))
}

func TestFreedOriginalsWithoutARecordBlockTheMove(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b", "files/c"))
	b.copyUntil("files/a")
	b.change(func(rec *record) {
		rec.IsFreed = true
		rec.IsPaused = false
	})
	must(t, os.Remove(filepath.Join(b.drives[0], "files", "b")))
	for range 2 {
		must(t, b.start(""))
		b.awaitOffer("1 object version: neither", "skip")
	}
}

func TestMetadataOlderThanADeletionNeedsItsOwnChoice(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	b.copyUntil("files/a")
	b.change(func(rec *record) {
		rec.IsFreed = true
		rec.Deletions = 1
	})
	b.mark(3)
	b.runMinIO()
	skip := expectOffer(t, b.start(anyway), "older than the last 2 deletions", "skip")
	must(t, b.start(expectOffer(t, b.start(skip), "MinIO may have run", "keep")))
	if rec := b.load(); rec.Deletions != 3 || rec.Passed.Last.String() != "files/a" {
		t.Errorf("the count or the cursor has not survived: %+v", rec)
	}
}

func TestDeletionsWithoutAnyRecordStopTheStart(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a"))
	b.mark(1)
	must(t, os.Truncate(markerPath(b.drives[0]), 0))
	must(t, b.start(expectOffer(t, b.start(""), "older than the last 1 deletion", "skip")))
	b.await(movestatus.Ended)
	if rec := b.load(); !rec.IsFreed || rec.Complete != "" {
		t.Errorf("the source counts as whole: %+v", rec)
	}
}

// The drive has no disk of the cluster, which is how a dead one looks.
func TestMoveGoesOnWithoutFreeingAndHidesNoBadCopy(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a"))
	must(t, b.start(""))
	b.await(movestatus.Ended)
	original := filepath.Join(b.drives[0], "files", "a")
	before, err := os.Stat(original)
	must(t, err)
	must(t, os.Chtimes(write(t, original, "correct"), before.ModTime(), before.ModTime()))
	b.change(func(rec *record) {
		rec.restart()
		rec.IsFreed = true
		rec.FreesOnTheWay = true
	})
	must(t, b.start(""))
	keep := b.awaitOffer(errUnsafeToFree.Error(), "keep")
	b.order(keep)
	b.await(movestatus.Ended)
	if got := b.readCopy("files", "a"); got != "correct" {
		t.Errorf("the copy has %q", got)
	}
	if r := (&run{client: b.client, record: b.load()}); r.keepOriginalsChoice() == keep {
		t.Error("a choice that stays in the environment would count again")
	}
}

func TestBadCopyThatClientsGetIsReportedAfterKeep(t *testing.T) {
	for _, isPassed := range []bool{true, false} {
		b := newBed(t, newFSDrive(t, "files/a", "files/b"))
		b.copyUntil("files/a")
		original := filepath.Join(b.drives[0], "files", "a")
		before, err := os.Stat(original)
		must(t, err)
		must(t, os.Chtimes(write(t, original, "correct"), before.ModTime(), before.ModTime()))
		b.change(func(rec *record) {
			rec.IsFreed = true
			rec.FreesOnTheWay = true
			if !isPassed {
				rec.Passed = passed{}
			}
		})
		must(t, b.start(""))
		must(t, b.mover.Move().Adopt(t.Context(), "files", "a"))
		b.await(movestatus.Paused)
		b.order(movestatus.Resume)
		b.order(b.awaitOffer(errUnsafeToFree.Error(), "keep"))
		if s := b.awaitRest(); s.State != movestatus.Blocked {
			t.Errorf("passed: %t: the move takes the bad copy for a good one: %+v", isPassed, s)
			continue
		}
		b.order(b.awaitOffer("files/a", "skip"))
		if s := b.await(movestatus.Ended); s.LeftOut != 1 || isGone(original) {
			t.Errorf("passed: %t: the loss must be counted, and the original stay: %+v", isPassed, s)
		}
	}
}

func TestFreeingStopsAfterTwoDeletionsWithoutAGain(t *testing.T) {
	g := gain{isProven: true, deleted: trialBytes}
	if err := g.noteVainDeletion(0); err != nil || g.isProven {
		t.Errorf("after one, it must go on with a small batch: %v, %+v", err, g)
	}
	if err := g.noteVainDeletion(0); !errors.Is(err, errNoGain) {
		t.Errorf("got %v", err)
	}
}

func TestLowerParityIsNeverSilent(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: make([]string, 8)}, Parity: "EC:4"}, server: Server{HasPeers: true}}
	var said strings.Builder
	must(t, m.SetRedundancy(t.Context(), c, slog.New(slog.NewTextHandler(&said, nil))))
	if !strings.Contains(said.String(), "EC:4 is not in force") {
		t.Errorf("the log has %q", said.String())
	}
}

// countDrive returns a run that has counted the objects of a drive.
func countDrive(t *testing.T, drive string) *run {
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: []string{drive}}}}
	store, _, err := open(t.Context(), m.cfg.Source)
	must(t, err)
	r := &run{Mover: m, store: store, record: &record{}, redundancy: replicate(1), log: slog.New(slog.DiscardHandler)}
	r.census, err = r.count(t.Context())
	must(t, err)
	return r
}

var roomyVolume = volume{0: {folders: 1, free: 1 << 40}}

func TestLinkBetweenOriginalsPreventsFreeing(t *testing.T) {
	drive := newFSDrive(t, "files/a")
	link := filepath.Join(drive, "files", "z")
	must(t, os.Symlink("a", link))
	r := countDrive(t, drive)
	if b := r.blockForSpace(roomyVolume, roomyVolume); r.census.canFree() || !strings.Contains(strings.Join(b.Evidence, "\n"), link) {
		t.Errorf("got %+v, want the link and no offer", b)
	}
}

func TestOfferToFreeNamesWhatCannotBeCopied(t *testing.T) {
	r := countDrive(t, newFSDrive(t, "files/a"))
	earlier := r.freeChoice()
	r.census.noteUnreadable("vault", miniofolder.Object{Name: "payroll", Versions: []miniofolder.Version{{Err: miniofolder.ErrTiered}}})
	b := r.blockForSpace(roomyVolume, roomyVolume)
	steps := describeSteps(b.Steps)
	if !strings.Contains(strings.Join(b.Evidence, "\n"), "vault/payroll") || !strings.Contains(steps, "=free-") || strings.Contains(steps, earlier) {
		t.Errorf("got %+v, want the object and a new code", b)
	}
}

func TestNameThatIsKeptAheadOfTheCursorIsNotPlanned(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	must(t, b.start(movestatus.Pause))
	b.await(movestatus.Paused)
	b.stop()
	must(t, b.mover.Move().Keep(t.Context(), "files", "a"))
	batch := &batcher{run: b.mover.unfinished, names: []objectName{{"files", []byte("a")}, {"files", []byte("b")}}}
	if got := batch.listWithoutKept(); len(got) != 1 || got[0].String() != "files/b" {
		t.Errorf("got %s", got)
	}
}
