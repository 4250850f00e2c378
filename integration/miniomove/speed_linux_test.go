//go:build scenarios

package miniomove

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

const parallelPuts = 8

// runForPeak returns the peak memory in MiB. The child's rusage would include the memory of the test.
func runForPeak(t *testing.T, cmd *exec.Cmd) int {
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	must(t, cmd.Start())
	var peak int
	wait.Within(t, t.Context(), "the import ends", func() bool {
		now := cluster.PeakMiB(cmd.Process.Pid)
		peak = max(peak, now)
		return now == 0
	})
	must(t, cmd.Wait())
	if peak == 0 {
		t.Fatal("the memory was not measured")
	}
	return peak
}

// TestSpeedAndMemory measures the import of the same buckets from a running MinIO, from its folder, and by a first start on
// that folder, each into a new store. ASHLAR_TEST_OBJECTS sets the size of the largest bucket.
func TestSpeedAndMemory(t *testing.T) {
	tier.Need(t, tier.Release)
	many, err := strconv.Atoi(os.Getenv("ASHLAR_TEST_OBJECTS"))
	if err != nil {
		many = 100_000
	}
	w := newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0]})
	buckets := []struct {
		name          string
		objects, size int
	}{{"large", 16, 16 << 20}, {"few", many / 5, 1000}, {"many", many, 1000}}
	for _, b := range buckets {
		w.minio.Do(http.MethodPut, b.name, nil)
		began := time.Now()
		var writers sync.WaitGroup
		for first := range parallelPuts {
			writers.Go(func() {
				for i := first; i < b.objects; i += parallelPuts {
					w.minio.Do(http.MethodPut, fmt.Sprint(b.name, "/", i), noise(b.size))
				}
			})
		}
		writers.Wait()
		t.Logf("uploading to MinIO: %d objects of %d bytes: %.1f s", b.objects, b.size, time.Since(began).Seconds())
	}
	peaks := map[string]int{}
	measure := func(way, source string) {
		for _, b := range buckets {
			cmd, began := w.Command("import", source, b.name, "--from-env"), time.Now()
			peaks[b.name] = runForPeak(t, cmd)
			t.Logf("%s: %d objects of %d bytes: %.1f s, %.1f s of the command's CPU, at most %d MiB", way, b.objects, b.size,
				time.Since(began).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), peaks[b.name])
		}
	}
	w.start("online")
	measure("online", w.minio.URL)
	t.Logf("online: the server has taken at most %d MiB", cluster.PeakMiB(w.PID()))
	measure("online, last pass", w.minio.URL)
	w.minio.Stop()
	w.Stop()
	must(t, os.RemoveAll(filepath.Join(w.Dir, "home")))
	w.start("offline")
	measure("from the folder", w.minio.Folders[0])
	if peaks["many"] > 2*peaks["few"] {
		t.Errorf("five times the objects take %d MiB, and not %d", peaks["many"], peaks["few"])
	}
	w.Stop()
	must(t, os.RemoveAll(filepath.Join(w.Dir, "home")))
	began := time.Now()
	w.start(w.minio.Folders...)
	wait.Within(t, t.Context(), "the move ends", func() bool { return w.readProgress().State == ended })
	t.Logf("the first start: all buckets: %.1f s, at most %d MiB", time.Since(began).Seconds(), cluster.PeakMiB(w.PID()))
}
