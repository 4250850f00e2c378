//go:build scenarios

package server

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestPowerCutBesideMinIO reports what each store keeps on one disk, with the same command line and the same cuts.
func TestPowerCutBesideMinIO(t *testing.T) {
	tier.Need(t, tier.Release)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	random := chance.New(t)
	putsBeforeCuts := make([]int64, *powerCuts)
	for i := range putsBeforeCuts {
		putsBeforeCuts[i] = 10 + random.Int64N(30)
	}
	t.Run("MinIO", func(t *testing.T) { countLosses(t, putsBeforeCuts, otherstores.FindProgram(t, "minio")) })
	t.Run("Ashlar", func(t *testing.T) {
		if countLosses(t, putsBeforeCuts, ashlar, "minio") > 0 {
			t.Error("acknowledged objects are lost")
		}
	})
}

func countLosses(t *testing.T, putsBeforeCuts []int64, command ...string) (lost int) {
	drive, err := machines.NewQuickDrive(filepath.Join(t.TempDir(), "disk"), 2<<30)
	must(t, err)
	t.Cleanup(func() { _ = drive.Close() })
	s := &oneDiskStore{t: t, drive: drive, command: command}
	s.start()
	acknowledged, cutsWithLoss := 0, 0
	for cut, puts := range putsBeforeCuts {
		objects := s.putUntilCut(fmt.Sprintf("/%s/%d-", otherstores.Bucket, cut), puts)
		s.start()
		before := lost
		for path, body := range objects {
			a, err := s.client.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: path})
			must(t, err)
			if !bytes.Equal(a.Body, body) {
				t.Logf("%s, one of %d: %d %s", path, len(objects), a.Status, a.Code())
				lost++
			}
		}
		acknowledged += len(objects)
		cutsWithLoss += min(lost-before, 1)
	}
	t.Logf("%d of %d acknowledged objects were lost, in %d of %d cuts", lost, acknowledged, cutsWithLoss, len(putsBeforeCuts))
	return lost
}

// oneDiskStore is a server that takes MinIO's command line.
type oneDiskStore struct {
	t       *testing.T
	drive   *machines.Drive
	command []string
	process *exec.Cmd
	client  *s3test.Client
}

func (s *oneDiskStore) start() { s.process, s.client = startAsMinIO(s.t, s.command, s.drive.Dir) }

// putUntilCut stores new objects, one at a time, and cuts the power once enough are acknowledged. It returns those.
func (s *oneDiskStore) putUntilCut(prefix string, enough int64) map[string][]byte {
	objects := map[string][]byte{}
	var acknowledged atomic.Int64
	failure := make(chan error, 1)
	go func() {
		sizes := []int{1 << 10, 16 << 10, 300 << 10, 2 << 20}
		for n := 0; ; n++ {
			q := s3test.Request{Method: http.MethodPut, Path: fmt.Sprint(prefix, n), Body: make([]byte, sizes[n%len(sizes)])}
			_, _ = rand.Read(q.Body)
			a, err := s.client.Do(s.t.Context(), q)
			if err == nil && a.Status != http.StatusOK {
				err = fmt.Errorf("%d %s", a.Status, a.Body)
			}
			if err != nil {
				failure <- err
				return
			}
			objects[q.Path] = q.Body
			acknowledged.Add(1)
		}
	}()
	wait.Until(s.t, "objects are acknowledged", func() bool { return acknowledged.Load() >= enough || len(failure) > 0 })
	if len(failure) > 0 {
		s.t.Fatal(<-failure)
	}
	must(s.t, s.process.Process.Signal(syscall.SIGSTOP))
	must(s.t, s.drive.Die())
	must(s.t, s.process.Process.Kill())
	_ = s.process.Wait() // It reports the kill.
	<-failure
	must(s.t, s.drive.Unmount())
	must(s.t, s.drive.Mount())
	return objects
}
