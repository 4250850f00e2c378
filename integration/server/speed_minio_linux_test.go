//go:build scenarios

package server

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/harddisk"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// startAsMinIO starts a store with MinIO's command line, and creates otherstores.Bucket.
func startAsMinIO(t *testing.T, command []string, folders ...string) (*exec.Cmd, *s3test.Client) {
	addresses, err := cluster.FreeAddresses(2)
	must(t, err)
	key := s3.OneKey{ID: otherstores.KeyID, Secret: otherstores.Secret}
	line := slices.Concat(command, []string{"server", "--address", addresses[0], "--console-address", addresses[1]}, folders)
	process := exec.Command(line[0], line[1:]...)
	process.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + key.ID, "MINIO_ROOT_PASSWORD=" + key.Secret, "MINIO_UPDATE=off"}
	process.Stderr = t.Output()
	cluster.EndWithTest(process)
	must(t, process.Start())
	t.Cleanup(func() { _, _ = process.Process.Kill(), process.Wait() })
	c := &s3test.Client{Endpoint: "http://" + addresses[0], Key: key, Unsigned: true}
	wait.Until(t, "the store has its bucket", func() bool { return otherstores.CreateBucket(t, c.Endpoint) })
	return process, c
}

// sendEach sends a request for each of count objects in otherstores.Bucket. Each MiB of each body is unique.
func sendEach(t *testing.T, c *s3test.Client, method, prefix string, count, atOnce int, body []byte) {
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i := range count {
		group.Go(func() error {
			q := s3test.Request{Method: method, Path: fmt.Sprintf("/%s/%s%d", otherstores.Bucket, prefix, i), Body: slices.Clone(body)}
			for part := range slices.Chunk(q.Body, 1<<20) {
				copy(part, rand.Text())
			}
			response, err := c.Send(t.Context(), q)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if _, err = io.Copy(io.Discard, response.Body); response.StatusCode >= http.StatusMultipleChoices {
				return fmt.Errorf("%s %s: %s", method, q.Path, response.Status)
			}
			return err
		})
	}
	must(t, group.Wait())
}

// measureSeconds first waits for the writes of earlier work.
func measureSeconds(work func()) float64 {
	syscall.Sync()
	begun := time.Now()
	work()
	return time.Since(begun).Seconds()
}

// TestLoneRequestsBesideMinIO reports what one request after another costs a hard disk.
func TestLoneRequestsBesideMinIO(t *testing.T) {
	const count = 200
	tier.Need(t, tier.Release)
	for name, command := range map[string][]string{"Ashlar": {ashlar, "minio"}, "MinIO": {otherstores.FindProgram(t, "minio")}} {
		t.Run(name, func(t *testing.T) {
			d := harddisk.New(t)
			_, c := startAsMinIO(t, command, d.Dir)
			measure := func(method, prefix string, kib int) {
				syscall.Sync()
				before := d.Counts()
				sendEach(t, c, method, prefix, count, 1, randomBytes(kib<<10))
				got := d.Counts().Since(before)
				t.Logf("%s of %d KiB: %.1f flushes, %v", method, kib, float64(got.Flushes)/count, got.Busy/count)
			}
			measure(http.MethodPut, "tiny", 1)
			measure(http.MethodPut, "small", 16)
			measure(http.MethodPut, "medium", 256)
			measure(http.MethodDelete, "small", 0)
		})
	}
}

// TestTwelveDisksBesideMinIO reports how long many uploads take on hard disks. Run it alone.
func TestTwelveDisksBesideMinIO(t *testing.T) {
	// At a quarter of the real speed, two cores keep up with the disks.
	const disks, slowness, objects, clients, size = 12, 4, 64, 32, 16 << 20
	tier.Need(t, tier.Release)
	measure := func(name string, start func(t *testing.T, folders []string) (pid int, c *s3test.Client)) {
		t.Run(name, func(t *testing.T) {
			var all []*harddisk.Disk
			var folders []string
			for range disks {
				d := harddisk.New(t)
				all, folders = append(all, d), append(folders, d.Dir)
			}
			pid, c := start(t, folders)
			body := randomBytes(size)
			sendEach(t, c, http.MethodPut, "first", 1, 1, body)
			syscall.Sync()
			for _, d := range all {
				d.SetSlowness(slowness)
			}
			seconds := measureSeconds(func() { sendEach(t, c, http.MethodPut, "object", objects, clients, body) })
			t.Logf("| %s | %.1f | %d |", name, seconds, cluster.PeakMiB(pid))
		})
	}
	startAshlar := func(code string) func(*testing.T, []string) (int, *s3test.Client) {
		return func(t *testing.T, folders []string) (int, *s3test.Client) {
			m := NewMachine(t, ashlar, nil)
			started := m.Start(append(folders, "--metadata-dir", "fast", "--code", code, "--buckets", otherstores.Bucket)...)
			c := m.S3(started, started.Key())
			c.Unsigned = true
			return m.PID(), c
		}
	}
	measure("Ashlar, 8+4", startAshlar("8+4"))
	measure("MinIO, 8+4", func(t *testing.T, folders []string) (int, *s3test.Client) {
		process, c := startAsMinIO(t, []string{otherstores.FindProgram(t, "minio")}, folders...)
		return process.Process.Pid, c
	})
	measure("Ashlar, three copies", startAshlar("off"))
}
