package machine

import (
	"context"
	"errors"
	"sync"
	"testing"
)

func TestDoctorKeepsNoServerFromItsDisk(t *testing.T) {
	cfg := configWithDisks(t, 1)
	m, err := Open(cfg)
	require(t, err)
	path := cfg.Disks[0].Path
	server := &disk{path: path}
	if err := server.acquire(); !errors.Is(err, errInUse) || !isLocked(path) {
		t.Errorf("a second server gets %v", err)
	}
	m.Close()

	for range 3 {
		looking, done := context.WithCancel(t.Context())
		var doctor sync.WaitGroup
		doctor.Go(func() {
			defer done()
			for range 5 {
				isLocked(path)
				_, _ = Examine(looking, Stopped{Folders: []string{path}}) // it fails while the server has the disk
			}
		})
		for err == nil && looking.Err() == nil {
			err = server.acquire()
			server.release()
		}
		doctor.Wait()
		require(t, err)
	}
}
