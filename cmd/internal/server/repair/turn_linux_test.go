//go:build scenarios

package repair

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
)

// openNewSet returns a set whose only disk is at path.
func openNewSet(t *testing.T, path string) *disks.Set {
	t.Helper()
	cfg := disks.Config{Disks: []store.Dir{{Path: path}}, Name: "host1", Logger: slog.New(slog.DiscardHandler)}
	set := disks.NewSet(cfg, disks.NewSurvey(disks.SurveyTimeout))
	folders, err := set.InspectNamed()
	if err != nil {
		t.Fatal(err)
	}
	plan, err := set.Open(folders)
	if err == nil {
		err = set.Prepare(plan)
	}
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestDoctorKeepsNoServerFromItsDisk(t *testing.T) {
	path := t.TempDir()
	set := openNewSet(t, path)
	lockAsServer := func() error { return disks.WithLock(path, func() error { return nil }) }
	if err := lockAsServer(); !errors.Is(err, disks.ErrInUse) || !disks.IsLocked(path) {
		t.Errorf("a second server gets %v", err)
	}
	set.Close()

	for range 3 {
		looking, done := context.WithCancel(t.Context())
		var doctor sync.WaitGroup
		doctor.Go(func() {
			defer done()
			for range 5 {
				disks.IsLocked(path)
				_, _ = Examine(looking, Stopped{Folders: []string{path}}) // it fails while the server has the disk
			}
		})
		var err error
		for err == nil && looking.Err() == nil {
			err = lockAsServer()
		}
		doctor.Wait()
		if err != nil {
			t.Fatal(err)
		}
	}
}
