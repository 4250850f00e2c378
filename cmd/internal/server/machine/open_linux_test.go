package machine

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

func require(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func configWithDisks(t *testing.T, n int) Config {
	cfg := Config{LogInSegments: true}
	for range n {
		cfg.Disks = append(cfg.Disks, store.Dir{Path: t.TempDir()})
	}
	return cfg
}

// hang makes each open of a disk's marker block until resume is called, by putting a named pipe in its place.
func hang(t *testing.T, dir string) (resume func()) {
	marker, pipe := filepath.Join(dir, disks.MarkerFile), filepath.Join(dir, ".pipe")
	require(t, os.Rename(marker, marker+".away"), syscall.Mkfifo(pipe, 0o600), os.Link(pipe, marker))
	resume = sync.OnceFunc(func() {
		require(t, os.Rename(marker+".away", marker))
		f, err := os.OpenFile(pipe, os.O_RDWR, 0)
		require(t, err, f.Close(), os.Remove(pipe))
	})
	t.Cleanup(resume)
	return resume
}

// onError calls a function for each error in the log.
type onError struct {
	slog.Handler
	call func()
}

func (onError) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelError }

func (h onError) Handle(context.Context, slog.Record) error { h.call(); return nil }

func TestAHungDiskIsNotAnEmptyOne(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cfg := configWithDisks(t, 1)
	first, err := Open(cfg)
	require(t, err)
	first.Close()
	resume, empty := hang(t, cfg.Disks[0].Path), t.TempDir()
	cfg.Disks, cfg.Format = append(cfg.Disks, store.Dir{Path: empty}), true
	cfg.Logger = slog.New(onError{slog.DiscardHandler, func() {
		if disks.HasStore(empty) {
			t.Error("a new disk was made beside one that hangs")
		}
		resume()
	}})
	require(t, cfg.check())
	m, err := openWith(cfg, disks.NewSurvey(time.Second))
	require(t, err)
	defer m.Close()
	if m.disks.Record().Machine != first.disks.Record().Machine || len(m.disks.All()) != 2 {
		t.Errorf("the record is %+v", m.disks.Record())
	}
}

func TestTheRecordIsSavedBesideAHungDisk(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	m, err := Open(configWithDisks(t, 2))
	require(t, err)
	defer m.Close()
	d := m.disks.All()[0]
	resume := hang(t, d.Path)
	for _, name := range []string{"older", "newer"} {
		require(t, m.disks.Update(func(r *disks.Record) { r.Name = name }))
	}
	resume()
	wait.Until(t, "the disk has caught up", func() bool {
		m.disks.RefreshMarker(d)
		return disks.Inspect(d.Path).Marker.Name == "newer"
	})
}

func TestAFailedDiskIsUnlocked(t *testing.T) {
	m, err := Open(configWithDisks(t, 2))
	require(t, err)
	defer m.Close()
	for i, d := range m.disks.All() {
		if i == 0 {
			m.keepRunning(t.Context(), d, roleBlock, func(context.Context, *disks.Disk) error { return protocol.Errorf(protocol.Removed, "gone") })
		}
		require(t, d.Use(func() error { return nil }))
		if got := disks.IsLocked(d.Path); got != (i == 1) {
			t.Errorf("disk %d is locked: %t", i, got)
		}
	}
}
