package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
)

// stall is how long each sync takes on a disk that stalls.
const stall = 12 * time.Second

// letGo is how long strace may take to detach from a server. It can wait for ever if the
// server dies at this moment and strace does not know all its threads.
const letGo = 10 * time.Second

// diskFaults returns the faults of sections C to E of docs/internals/testing.md: disks
// that fail, stall or are full.
func diskFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	var all []Fault
	for _, m := range c.Members() {
		if m.Disk != nil {
			all = append(all, fillDisk(c, m))
		}
	}
	if CheckStrace() != nil {
		return all
	}
	return append(
		all,
		traceSyncs(c, "fail-syncs-of-leader", chooseLeader(c), "error=EIO"),
		traceSyncs(c, "fail-syncs-of-follower", chooseFollower(c, r), "error=EIO"),
		traceSyncs(c, "fail-syncs-of-blockserver", chooseBlockserver(c, r), "error=EIO"),
		traceSyncs(c, "stall-syncs-of-leader", chooseLeader(c), "delay_enter="+stall.String()),
		traceSyncs(c, "stall-syncs-of-follower", chooseFollower(c, r), "delay_enter="+stall.String()),
	)
}

// fillDisk fills the disk of a server completely. Healing frees the disk and restarts a
// metaserver.
func fillDisk(c *cluster.Cluster, m *cluster.Member) Fault {
	return &fault{name: "fill-disk-of-" + m.Name, cluster: c, inject: func(_ context.Context, f *fault) error {
		f.addUndo(func(context.Context) error {
			if err := m.Disk.Free(); err != nil {
				return err
			}
			// Restart the metaserver even if it runs. It may have failed a write already,
			// and would then end soon.
			if slices.Contains(c.Meta, m) {
				return m.Restart()
			}
			return m.StartIfStopped()
		})
		return m.Disk.Fill()
	}}
}

// traceSyncs uses strace to change what fsync and fdatasync do in a server: answer is an
// error or a delay, as in Trace.
func traceSyncs(c *cluster.Cluster, name string, choose victim, answer string) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		m := victims[0]
		end, err := Trace(ctx, m, "fsync,fdatasync", answer)
		if err != nil {
			return err
		}
		f.addUndo(func(context.Context) error {
			end()
			if !strings.HasPrefix(answer, "error") {
				return m.StartIfStopped()
			}
			// A metaserver ends after a failed sync. A blockserver continues, but its disk
			// acknowledges no writes and no deletes until the server is restarted.
			return m.Restart()
		})
		return nil
	}}
}

// Trace uses strace to change the result of the named system calls in a running server.
// answer is, for example, "error=EIO" or "delay_enter=10s". end detaches strace, and the
// server continues.
func Trace(ctx context.Context, m *cluster.Member, calls, answer string) (end func(), err error) {
	pid := m.Pid()
	if pid == 0 {
		return nil, fmt.Errorf("%s does not run", m.Name)
	}
	cmd := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace="+calls, "-e", "inject="+calls+":"+answer, "-p", fmt.Sprint(pid))
	// When the test process dies, the kernel kills strace, which detaches it from the
	// server.
	cluster.EndWithTest(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	end = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		timer := time.NewTimer(letGo)
		defer timer.Stop()
		select {
		case <-ended:
		case <-timer.C:
			_ = cmd.Process.Kill()
			<-ended
		}
	}
	for !isTraced(pid) {
		timer := time.NewTimer(10 * time.Millisecond)
		select {
		case <-timer.C:
			continue
		case <-ended:
			err = fmt.Errorf("strace does not follow %s: %s", m.Name, cmd.ProcessState)
		case <-ctx.Done():
			err = ctx.Err()
		}
		timer.Stop()
		end()
		return nil, err
	}
	return end, nil
}

// isTraced reports whether all threads of a process are being traced.
func isTraced(pid int) bool {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return false
	}
	for _, thread := range threads {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread.Name()))
		if err != nil || strings.Contains(string(text), "\nTracerPid:\t0\n") {
			return false
		}
	}
	return true
}

// CheckStrace returns an error if strace cannot trace processes on this system.
func CheckStrace() error {
	if _, err := exec.LookPath("strace"); err != nil {
		return fmt.Errorf("the command strace is not installed")
	}
	trial := exec.Command("strace", "-qq", "-o", os.DevNull, "-e", "inject=fsync:error=EIO", "sync", os.DevNull)
	if text, err := trial.CombinedOutput(); err == nil || !strings.Contains(string(text), "sync") {
		return fmt.Errorf("strace does not work here: %v: %s", err, text)
	}
	return nil
}
