package export

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/internal/tier"
)

var objects = flag.Int("objects", 0, "run TestMemory in any tier, with this many objects instead of a million")

func TestMemory(t *testing.T) {
	if *objects == 0 {
		tier.Need(t, tier.Release)
	}
	w, count, binary := newWorld(t), cmp.Or(*objects, 1_000_000), os.Getenv("ASHLAR_TEST_BINARY")
	if binary == "" {
		binary = must(cluster.Build(t.TempDir(), false))
	}
	for _, changes := range []int{count, 100} {
		w.putMany(changes, count/changes, fmt.Sprint(changes))
		var out strings.Builder
		cmd := exec.CommandContext(t.Context(), binary, "export", w.dir, "--temp-dir", w.cfg.TempDir, "--endpoints", w.cluster.Endpoints()[0])
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &out, &out
		began := time.Now()
		peak, err := runForPeakMiB(cmd)
		t.Logf("%d changes: %d MiB, %v, %v of user CPU time\n%s", changes, peak, time.Since(began), cmd.ProcessState.UserTime(), &out)
		if err != nil || peak == 0 || peak > 256 || !strings.Contains(out.String(), fmt.Sprintf("sent %d files", changes)) {
			t.Fatalf("want %d files sent within 256 MiB: %v", changes, err)
		}
	}
}

// runForPeakMiB polls, because a child's rusage includes the memory that its parent had at the fork.
func runForPeakMiB(cmd *exec.Cmd) (int, error) {
	check(cmd.Start())
	done, tick, kib := make(chan error), time.Tick(20*time.Millisecond), 0
	file := fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			return kib >> 10, err
		case <-tick:
			status, _ := os.ReadFile(file)
			_, value, _ := strings.Cut(string(status), "VmHWM:")
			_, _ = fmt.Sscan(value, &kib)
		}
	}
}
