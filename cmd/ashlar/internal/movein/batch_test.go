package movein

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/miniofolder/miniotest"
)

// interruptedMove has copied all of a store, and is then put back to just before the end of its last batch.
type interruptedMove struct {
	*testing.T
	drives []string
	client *client.Client
}

func newInterruptedMove(t *testing.T, change func(*record)) interruptedMove {
	drives, _ := miniotest.Unpack(t, "four-drives")
	m := interruptedMove{t, drives, ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()}
	must(t, m.start())
	rec, err := loadRecord(t.Context(), m.client)
	must(t, err)
	if rec.Passed.Size.Versions != rec.Total.Versions || rec.Complete == "" {
		t.Fatalf("the move is not complete: %+v of %+v", rec, rec.Total)
	}
	rec.Phase = copying
	rec.Complete = ""
	change(rec)
	must(t, rec.save(t.Context(), m.client))
	return m
}

func (m interruptedMove) start() error { return m.startWith("") }

func (m interruptedMove) startWith(choice string) error {
	source := s3.MinIOFolders{Folders: m.drives, RootUser: miniotest.RootUser}
	mover, err := New(Config{Source: source, HasMinIOData: true, Choice: choice})
	must(m.T, err)
	return mover.Run(m.Context(), m.client, slog.New(slog.NewTextHandler(m.Output(), nil)))
}

func TestRestartReadsNothingThatIsPassed(t *testing.T) {
	m := newInterruptedMove(t, func(*record) {})
	for _, drive := range m.drives {
		must(t, os.Truncate(filepath.Join(drive, "plain", "large", "xl.meta"), 20))
	}
	must(t, m.start())
	if rec, _ := loadRecord(t.Context(), m.client); rec.Phase != serving || rec.Complete == "" {
		t.Errorf("the resumed move is not complete: %+v", rec)
	}
}

func TestFreedOriginalsWithoutARecordStopTheMove(t *testing.T) {
	m := newInterruptedMove(t, func(rec *record) {
		rec.Passed = passed{}
		rec.IsFreed = true
		rec.Deletions = 1
	})
	for _, drive := range m.drives {
		must(t, os.RemoveAll(filepath.Join(drive, "plain", "large")))
		must(t, os.Mkdir(filepath.Join(drive, StoreFolder), 0o700))
	}
	must(t, markFreed(m.drives, 1))
	for range 2 {
		refusal, isRefused := m.start().(*Refusal)
		if !isRefused || !strings.Contains(refusal.Error(), "1 object version: neither") {
			t.Fatalf("got %v, want a refusal", refusal)
		}
		if slices.ContainsFunc(refusal.Choices, func(c string) bool { return strings.Contains(c, "To go back") }) {
			t.Errorf("the way back is offered: %q", refusal.Choices)
		}
	}
}
