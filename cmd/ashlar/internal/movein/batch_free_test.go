package movein

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/miniofolder/miniotest"
)

// expectOffer returns the choice with verb, of a refusal that has cause.
func expectOffer(t *testing.T, err error, cause, verb string) string {
	t.Helper()
	refusal, isRefused := errors.AsType[*Refusal](err)
	if !isRefused || !strings.Contains(refusal.Error(), cause) {
		t.Fatalf("got %v, want a refusal with %q", err, cause)
	}
	choice := regexp.MustCompile(verb + `-[0-9a-f]{8}`).FindString(strings.Join(refusal.Choices, "\n"))
	if choice == "" {
		t.Fatalf("%s is not offered: %q", verb, refusal.Choices)
	}
	return choice
}

func (m interruptedMove) mark(deletions int64) {
	for _, drive := range m.drives {
		must(m.T, os.MkdirAll(filepath.Join(drive, StoreFolder), 0o700))
	}
	must(m.T, markFreed(m.drives, deletions))
}

func (m interruptedMove) load() *record {
	rec, err := loadRecord(m.Context(), m.client)
	must(m.T, err)
	return rec
}

func newFSDrive(t *testing.T) string {
	drive := t.TempDir()
	write(t, filepath.Join(drive, ".minio.sys", "format.json"), `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	return drive
}

func TestRemainderOfAFreedSourceIsNeverComplete(t *testing.T) {
	m := newInterruptedMove(t, func(rec *record) { rec.IsFreed = true })
	must(t, m.start())
	if rec := m.load(); rec.Phase != serving || rec.Complete != "" {
		t.Errorf("`minio free` would delete originals without a copy: %+v", rec)
	}
}

func TestMetadataOlderThanADeletionNeedsItsOwnChoice(t *testing.T) {
	m := newInterruptedMove(t, func(rec *record) {
		rec.IsFreed = true
		rec.Deletions = 1
		rec.Seen.LastStart = "with other drives"
	})
	m.mark(3)
	const cause = "older than the last 2 deletions"
	keep := choiceFor("keep", m.client.Cluster(), "originals")
	skip := expectOffer(t, m.startWith(keep), cause, "skip")
	keep = expectOffer(t, m.startWith(skip), "MinIO may have run", "keep")
	must(t, m.startWith(keep))
	if rec := m.load(); rec.Deletions != 3 {
		t.Errorf("the count has not survived: %+v", rec)
	}
}

func TestDeletionsWithoutAnyRecordStopTheMove(t *testing.T) {
	drives, _ := miniotest.Unpack(t, "four-drives")
	m := interruptedMove{t, drives, ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()}
	m.mark(1)
	must(t, os.Truncate(markerPath(drives[0]), 0))
	must(t, m.startWith(expectOffer(t, m.start(), "older than the last 1 deletion", "skip")))
	if rec := m.load(); !rec.IsFreed || rec.Complete != "" {
		t.Errorf("the source counts as whole: %+v", rec)
	}
}

func TestMoveGoesOnWithoutFreeing(t *testing.T) {
	freeing := func(rec *record) {
		rec.IsFreed = true
		rec.FreesOnTheWay = true
	}
	t.Run("without a drive of MinIO", func(t *testing.T) {
		m := newInterruptedMove(t, func(rec *record) {
			freeing(rec)
			rec.Seen.LastStart = "with all drives"
		})
		must(t, os.RemoveAll(m.drives[3]))
		must(t, os.Mkdir(m.drives[3], 0o700))
		must(t, m.startWith(expectOffer(t, m.start(), "lacks 1 drive ("+m.drives[3]+")", "keep")))
	})
	t.Run("without a disk of Ashlar", func(t *testing.T) {
		m := newInterruptedMove(t, freeing)
		must(t, m.startWith(expectOffer(t, m.start(), errDriveFailed.Error(), "keep")))
	})
}

// newMoveWithBadCopy returns an unfinished move that has passed files/a, whose copy differs from the original.
func newMoveWithBadCopy(t *testing.T, change func(*record)) interruptedMove {
	drive := newFSDrive(t)
	original := write(t, filepath.Join(drive, "files", "a"), "wrong")
	m := interruptedMove{t, []string{drive}, ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()}
	must(t, m.start())
	before, err := os.Stat(original)
	must(t, err)
	must(t, os.Chtimes(write(t, original, "right"), before.ModTime(), before.ModTime()))
	rec := m.load()
	rec.Phase = copying
	change(rec)
	must(t, rec.save(t.Context(), m.client))
	return m
}

func TestKeepingTheOriginalsHidesNoBadCopy(t *testing.T) {
	for name, interrupt := range map[string]func(*record){
		"before the commit":   (*record).restart,
		"during the deletion": func(rec *record) { rec.Batch = "plan" },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMoveWithBadCopy(t, func(rec *record) {
				rec.IsFreed = true
				rec.FreesOnTheWay = true
				interrupt(rec)
			})
			expectOffer(t, m.startWith(choiceFor("keep", m.client.Cluster(), "originals")), "the content differs", "skip")
		})
	}
}

func TestBadCopyIsCopiedAgain(t *testing.T) {
	m := newMoveWithBadCopy(t, func(rec *record) {
		rec.restart()
		rec.DoubtsCopies = true
	})
	expectOffer(t, m.start(), "the content differs", "skip")
	if _, err := m.client.Stat(t.Context(), "files", "a"); !isAbsent(err) {
		t.Fatalf("skipping it would serve the bad copy: %v", err)
	}
	must(t, m.start())
	object, err := m.client.Get(t.Context(), "files", "a")
	must(t, err)
	defer object.Close()
	if got, err := io.ReadAll(object); err != nil || string(got) != "right" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRestartBeginsBeforeALeftOutAttribute(t *testing.T) {
	r := &run{client: ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client(), record: &record{Format: recordFormat}}
	b := &batcher{run: r, out: &outcome{}, progress: &progress{}}
	for _, name := range []string{"whole", "without its tags"} {
		b.names = []objectName{{"files", []byte(name)}}
		must(t, b.end(t.Context()))
		b.out.lacksObjects = true
	}
	if last := r.record.Passed.Last; string(last.Name) != "whole" {
		t.Errorf("a restart begins after %s", last)
	}
}

func TestLowerParityIsNeverSilent(t *testing.T) {
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: make([]string, 8)}, Parity: "EC:4"}, server: Server{HasPeers: true}}
	var said strings.Builder
	must(t, m.SetRedundancy(t.Context(), c, slog.New(slog.NewTextHandler(&said, nil))))
	if !strings.Contains(said.String(), "EC:4 is not in force") {
		t.Errorf("the log has %q", said.String())
	}
}

func TestLinkBetweenOriginalsPreventsFreeing(t *testing.T) {
	drive := newFSDrive(t)
	write(t, filepath.Join(drive, "files", "a"), "is freed first")
	link := filepath.Join(drive, "files", "z")
	must(t, os.Symlink("a", link))
	m, err := New(Config{Source: s3.MinIOFolders{Folders: []string{drive}}, HasMinIOData: true})
	must(t, err)
	store, now, err := open(t.Context(), m.cfg.Source)
	must(t, err)
	m.cfg.Choice = m.freeChoice(store, now)
	if err := m.Check(t.Context(), slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), link) {
		t.Errorf("got %v, want a refusal that names the link", err)
	}
}
