//go:build scenarios

package dist_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestStartupBesideMinIO reports the time to the first successful PUT and the idle memory of the released binary
// and of MinIO. They take turns, with the same command line and without a container. Run it alone.
func TestStartupBesideMinIO(t *testing.T) {
	const rounds = 5
	tier.Need(t, tier.Release)
	ctx, dir := begin(t), t.TempDir()
	mustOutput(t, exec.Command("tar", "-xf", released(t, "ashlar_*_linux_*.tar.gz"), "-C", dir, "--strip-components", "1"))
	check(t, os.Symlink("ashlar", filepath.Join(dir, "minio")))
	stores := []*startups{{name: "Ashlar", program: filepath.Join(dir, "minio")}, {name: "MinIO", program: findCondaTool(t, "minio")}}
	for _, s := range stores {
		// This also brings the program into the page cache.
		t.Log(mustOutput(t, exec.Command(s.program, "--version")))
	}
	for range rounds {
		for _, s := range stores {
			s.measure(ctx, t)
		}
	}
	t.Logf("median (range) of %d starts on an empty folder; memory %v after the PUT", rounds, idleTime)
	for _, s := range stores {
		t.Logf("%-6s first PUT %s ms, resident %s MiB, of which anonymous %s MiB",
			s.name, summarize(s.firstPutMillis), summarize(s.residentMiB), summarize(s.anonymousMiB))
	}
}

const idleTime = 5 * time.Second

// startups are the measurements of one program.
type startups struct {
	name, program                             string
	firstPutMillis, residentMiB, anonymousMiB []int64
}

func (s *startups) measure(ctx context.Context, t *testing.T) {
	t.Helper()
	addresses, err := cluster.FreeAddresses(2)
	check(t, err)
	key := s3.OneKey{ID: "startup", Secret: rand.Text()}
	server := exec.Command(s.program, "server", t.TempDir(), "--address", addresses[0], "--console-address", addresses[1])
	server.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + key.ID, "MINIO_ROOT_PASSWORD=" + key.Secret, "MINIO_UPDATE=off"}
	var log strings.Builder
	server.Stdout, server.Stderr = &log, &log
	cluster.EndWithTest(server)
	client := s3test.Client{Endpoint: "http://" + addresses[0], Key: key, Unsigned: true}
	put := func(path string, body []byte) bool {
		response, err := client.Do(limitStep(ctx, t), s3test.Request{Method: http.MethodPut, Path: path, Body: body})
		return err == nil && response.Status == http.StatusOK
	}
	// Too large to be stored in the metadata, so the PUT needs all parts of either store.
	body := make([]byte, 256<<10)
	_, _ = rand.Read(body)

	started := time.Now()
	check(t, server.Start())
	defer func() {
		_, _ = server.Process.Kill(), server.Wait()
		if t.Failed() {
			t.Log(&log)
		}
	}()
	wait.Until(t, s.name+" creates a bucket", func() bool { return put("/app", nil) })
	wait.Until(t, s.name+" stores an object", func() bool { return put("/app/first", body) })
	stored := time.Now()
	s.firstPutMillis = append(s.firstPutMillis, stored.Sub(started).Milliseconds())

	wait.Until(t, "the idle time has passed", func() bool { return time.Since(stored) >= idleTime })
	s.residentMiB = append(s.residentMiB, readMiB(t, server.Process.Pid, "VmRSS:"))
	s.anonymousMiB = append(s.anonymousMiB, readMiB(t, server.Process.Pid, "RssAnon:"))
}

func readMiB(t *testing.T, pid int, field string) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	check(t, err)
	_, rest, _ := strings.Cut(string(status), field)
	var kib int64
	_, err = fmt.Sscan(rest, &kib)
	check(t, err)
	return kib >> 10
}

func summarize(values []int64) string {
	slices.Sort(values)
	return fmt.Sprintf("%d (%d to %d)", values[len(values)/2], values[0], values[len(values)-1])
}
