package export

import (
	"cmp"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

var objects = flag.Int("objects", 0, "run TestMemoryAndCPU in any tier, with this many objects instead of a million")

func TestMemoryAndCPU(t *testing.T) {
	if *objects == 0 {
		tier.Need(t, tier.Release)
	}
	w, count, binary := newWorld(t), cmp.Or(*objects, 1_000_000), must(cluster.Build(t.TempDir(), false))
	// The CPU time includes that of the cluster, which runs in this process.
	run := func(changes int, content string, flags ...string) time.Duration {
		w.putMany(changes, count/changes, strings.Repeat(content, 100))
		var out strings.Builder
		args := append([]string{"export", w.dir, "--temp-dir", w.cfg.TempDir, "--endpoints", w.cluster.Endpoints()[0]}, flags...)
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &out, &out
		before := ownCPUTime()
		peak, err := runForPeakMiB(cmd)
		command, servers := cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), ownCPUTime()-before
		t.Logf("%d changes %v: %d MiB, CPU time %v in the command and %v in the cluster\n%s", changes, flags, peak, command, servers, &out)
		if err != nil || peak == 0 || !strings.Contains(out.String(), fmt.Sprintf("sent %d files", changes)) {
			t.Fatalf("want %d files sent, and the peak memory measured: %v", changes, err)
		}
		if peak > 256 {
			t.Logf("missed aim: %d MiB is more than 256", peak)
		}
		return command + servers
	}
	first := run(count, "1")
	if night := run(100, "2"); night > first/20 {
		t.Logf("missed aim: 100 changes take %v, which is more than 5 %% of the first run's %v", night, first)
	}
	run(100, "3", "--verify", "100")
}

func ownCPUTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// runForPeakMiB polls, because a child's rusage includes the memory that its parent had at the fork.
func runForPeakMiB(cmd *exec.Cmd) (int, error) {
	check(cmd.Start())
	done, tick, peak := make(chan error), time.Tick(20*time.Millisecond), 0
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			return peak, err
		case <-tick:
			peak = max(peak, cluster.PeakMiB(cmd.Process.Pid))
		}
	}
}
