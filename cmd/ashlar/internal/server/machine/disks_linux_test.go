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
	marker, pipe := filepath.Join(dir, markerFile), filepath.Join(dir, ".pipe")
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
	t.Parallel()
	cfg := configWithDisks(t, 1)
	first, err := Open(cfg)
	require(t, err)
	first.Close()
	resume, empty := hang(t, cfg.Disks[0].Path), t.TempDir()
	cfg.Disks, cfg.Format = append(cfg.Disks, store.Dir{Path: empty}), true
	cfg.Logger = slog.New(onError{slog.DiscardHandler, func() {
		if HasStore(empty) {
			t.Error("a new disk was made beside one that hangs")
		}
		resume()
	}})
	require(t, cfg.check())
	m, err := openWith(cfg, newSurvey(time.Second))
	require(t, err)
	defer m.Close()
	if m.record.Machine != first.record.Machine || len(m.disks.all()) != 2 {
		t.Errorf("the record is %+v", m.record)
	}
}

func TestTheRecordIsSavedBesideAHungDisk(t *testing.T) {
	t.Parallel()
	m, err := Open(configWithDisks(t, 2))
	require(t, err)
	defer m.Close()
	d := m.disks.all()[0]
	resume := hang(t, d.path)
	for _, name := range []string{"older", "newer"} {
		require(t, m.update(func(r *record) { r.Name = name }))
	}
	resume()
	wait.Until(t, "the disk has caught up", func() bool {
		m.refreshMarker(d)
		return inspect(d.path).marker.Name == "newer"
	})
}

func TestAFailedDiskIsUnlocked(t *testing.T) {
	m, err := Open(configWithDisks(t, 2))
	require(t, err)
	defer m.Close()
	for i, d := range m.disks.all() {
		if i == 0 {
			m.keepRunning(t.Context(), d, roleBlock, func(context.Context, *disk) error { return protocol.Errorf(protocol.Removed, "gone") })
		}
		require(t, d.write(noTimeout, func() error { return nil }))
		other := &disk{path: d.path}
		if err := other.acquire(); errors.Is(err, errInUse) != (i == 1) {
			t.Errorf("disk %d: %v", i, err)
		}
		other.release()
	}
}

func TestALateDiskMustFitTheRecord(t *testing.T) {
	r := record{Machine: protocol.ID{1}, Cluster: protocol.ID{2}, Disks: []entry{{ID: "a"}, {ID: "b"}}}
	for name, change := range map[string]func(*folder){
		"":                      func(*folder) {},
		"another machine":       func(f *folder) { f.marker.Machine = protocol.ID{3} },
		"another cluster":       func(f *folder) { f.marker.Cluster = protocol.ID{3} },
		"a disk in use is lost": func(f *folder) { f.marker.giveUp("a") },
		"an unknown disk":       func(f *folder) { f.marker.Disks = append(f.marker.Disks, entry{ID: "c"}) },
		"an unknown restore":    func(f *folder) { f.marker.Restored = 2 },
		"an interrupted move":   func(f *folder) { f.marker.Move = move{"a", "b"} },
		"the wrong kind":        func(f *folder) { f.metadataOnly = true },
	} {
		f := folder{marker: &marker{Disk: "b", record: r.clone()}}
		change(&f)
		if err := checkLateDisk(r, f); (err == nil) != (name == "") || errors.Is(err, errGivenUp) != (len(f.marker.Lost) > 0) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
