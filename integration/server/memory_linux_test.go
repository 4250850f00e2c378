//go:build scenarios

package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

var (
	memoryObjects = flag.Int("memory.objects", 22_000, "objects in TestWholeStoreUnderMemoryCap")
	memorySharing = flag.Int("memory.sharing", 20, "how many of them share one block")
	memoryCap     = flag.Int("memory.cap", 1024, "the most memory of the server and of each command, in MiB")
)

// TestWholeStoreUnderMemoryCap runs the commands that read the whole store, before and after half of it is lost. With -v
// it prints the time and the peak memory of each. A process whose resident memory passes the cap is killed.
func TestWholeStoreUnderMemoryCap(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	s := &cappedStore{Machine: NewMachine(t, ashlar, nil)}
	started := s.Start("a", "b")
	awaitTwoCopies(s.Machine)
	var recovery struct {
		Key string `json:"recovery_key"`
	}
	must(t, json.Unmarshal([]byte(s.Run("cluster", "recovery-key", "-o", "json")), &recovery))
	must(t, os.WriteFile(filepath.Join(s.Dir, "recovery"), []byte(recovery.Key), 0o600))
	must(t, os.WriteFile(filepath.Join(s.Dir, "rules"), []byte(`{"Rules":[{"ID":"all","Status":"Enabled","Filter":{},"Expiration":{"Days":1}}]}`), 0o600))
	s.Run("bucket", "create", "probe")
	s.probe = s.S3(started, started.Key())
	objects := s.fill()

	if listed := strings.Count(s.run(0, "ls -r big"), "\n"); listed != objects {
		t.Fatalf("%d of %d objects are listed", listed, objects)
	}
	const drill = "cluster drill --recovery-key-file recovery"
	for _, line := range []string{
		"verify", "verify --read", "status", "du big/all/", "du --unique big", "find big --name none", "ls -r --versions big",
		"lifecycle dry-run big rules --in 30d --totals", "explain " + protocol.HashOf(contentOfFile(0)).String(),
		"heal --dry-run", "salvage --dry-run", "cluster backup saved", "cluster backup --into-blocks", drill,
	} {
		s.run(0, line)
	}
	s.visitConsole(started.Console, "/", "/buckets", "/buckets/big", "/cluster", "/audit")

	s.probe = nil
	s.Stop()
	expect(t, s.run(0, "rebuild whole --data a"), " 0 objects cannot be read")
	var marker struct{ Disk string }
	must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(s.Dir, "b", "ashlar-server.json"))), &marker))
	must(t, os.Rename(filepath.Join(s.Dir, "b"), filepath.Join(s.Dir, "lost")))
	emptyFolder(t, filepath.Join(s.Dir, "b"))
	rebuilt := s.run(0, "rebuild half --data a")
	s.Launch("a", "b", "--lost", marker.Disk, "--accept-loss")
	s.measure("server --lost --accept-loss", func() {
		wait.Within(t, t.Context(), "the server serves", func() bool { return s.Output() != "" || !s.IsRunning() })
	})
	s.probe = s.S3(s.Await(), started.Key())
	awaitStatus(s.Machine, "the lost node is removed", func(s status) bool { return len(s.Blockservers) == 2 })
	var damaged []struct{}
	must(t, json.Unmarshal([]byte(s.run(0, "scrub damaged -o json")), &damaged))
	if len(damaged) < objects/4 {
		t.Fatalf("only %d of %d objects are damaged", len(damaged), objects)
	}
	expect(t, rebuilt, fmt.Sprintf(" %d objects cannot be read", len(damaged)))
	expect(t, s.run(11, "doctor"), "no copy left")
	expect(t, s.run(7, drill+" saved"), "unreadable")
	s.run(0, "heal --quick --from-disk lost")
	expect(t, s.run(0, "scrub damaged"), "No object is damaged")

	s.run(0, "snapshot create big before")
	s.run(0, "rm -r big/all/")
	s.run(0, "ls -r big --at before")
	s.run(0, "ls -r --deleted big")
	awaitTwoCopies(s.Machine)
	s.run(0, "verify")
}

type cappedStore struct {
	*Machine
	// probe writes while a command runs; nil while the server does not serve.
	probe *s3test.Client
	// commandPeak is the memory of the last command, in MiB.
	commandPeak int
}

// contentOfFile is just too large to be stored in the metadata.
func contentOfFile(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%010d", i), 420) }

// fill uploads a folder and copies it on the server, which is the fastest way to many objects.
func (s *cappedStore) fill() (objects int) {
	files := max(1, *memoryObjects / *memorySharing)
	must(s.t, os.Mkdir(filepath.Join(s.Dir, "files"), 0o700))
	for i := range files {
		must(s.t, os.WriteFile(filepath.Join(s.Dir, "files", strconv.Itoa(i)), contentOfFile(i), 0o600))
	}
	s.Run("bucket", "create", "big")
	s.Run("bucket", "set", "big", "--copies", "1", "--trash", "1d")
	s.run(0, "cp -r ./files ashlar://big/all/0/")
	objects = files * *memorySharing
	s.measure(fmt.Sprintf("copying up to %d objects with %d blocks", objects, files), func() {
		for i := 1; i < *memorySharing; i++ {
			s.Run("cp", "-r", "ashlar://big/all/0/", fmt.Sprintf("ashlar://big/all/%d/", i))
		}
	})
	return objects
}

// run measures a command, which must exit with code, and returns its output.
func (s *cappedStore) run(code int, line string) string {
	s.t.Helper()
	var out, complaints strings.Builder
	cmd := s.Command(strings.Fields(line)...)
	cmd.Stdout, cmd.Stderr = &out, &complaints
	s.measure(line, func() {
		must(s.t, cmd.Start())
		peak := capMemory(cmd.Process)
		_ = cmd.Wait() // The exit code says more.
		s.commandPeak = peak()
	})
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("%s: %v\n%s%.2000s", line, cmd.ProcessState, &complaints, &out)
	}
	return out.String()
}

func (s *cappedStore) visitConsole(console string, paths ...string) {
	jar, err := cookiejar.New(nil)
	must(s.t, err)
	browser := http.Client{Jar: jar}
	postForm(s.t, browser, console, "/signin", createLink(s.t, s.Machine, console))
	for _, path := range paths {
		s.measure("console "+path, func() {
			page, err := browser.Get(console + path)
			must(s.t, err)
			defer page.Body.Close()
			if _, err := io.Copy(io.Discard, page.Body); err != nil || page.StatusCode != http.StatusOK || page.Request.URL.Path != path {
				s.t.Errorf("%s leads to %s: %s, %v", path, page.Request.URL, page.Status, err)
			}
		})
	}
}

// measure fails unless the server stays below the cap and accepts writes while work runs.
func (s *cappedStore) measure(what string, work func()) {
	s.t.Helper()
	serverPeak := func() int { return 0 }
	if s.commandPeak = 0; s.IsRunning() {
		// This resets the peak. Where the kernel cannot, the peak is that since the start.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.PID()), []byte("5"), 0)
		serverPeak = capMemory(s.server.Process)
	}
	var slowest time.Duration
	var failed error
	stopProbes := repeat(time.Second, func() {
		if begun := time.Now(); s.probe != nil {
			answer, err := s.probe.Do(s.t.Context(), s3test.Request{Method: http.MethodPut, Path: "/probe/probe"})
			if err == nil && answer.Status != http.StatusOK {
				err = fmt.Errorf("status %d, %s", answer.Status, answer.Code())
			}
			slowest, failed = max(slowest, time.Since(begun)), cmp.Or(failed, err)
		}
	})
	defer serverPeak()
	defer stopProbes()
	begun := time.Now()
	work()
	took := time.Since(begun)
	stopProbes()
	s.t.Logf("%-50.50s %7.1f s  command %4d MiB  server %4d MiB  slowest PUT %5d ms", what, took.Seconds(), s.commandPeak, serverPeak(), slowest.Milliseconds())
	if max(serverPeak(), s.commandPeak) > *memoryCap {
		s.t.Fatalf("%s needs more than %d MiB", what, *memoryCap)
	}
	must(s.t, failed)
}

// capMemory kills a process when it passes the cap. peak ends that, and returns the most resident memory, in MiB.
func capMemory(p *os.Process) (peak func() int) {
	most := 0
	stop := repeat(10*time.Millisecond, func() {
		if most = max(most, cluster.PeakMiB(p.Pid)); most > *memoryCap {
			_ = p.Signal(syscall.SIGKILL)
		}
	})
	return func() int { stop(); return most }
}

// repeat calls fn now and at each tick. stop waits for the last call, and can be called again.
func repeat(every time.Duration, fn func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ticks := time.Tick(every); ctx.Err() == nil; {
			fn()
			select {
			case <-ticks:
			case <-ctx.Done():
			}
		}
	}()
	return func() { cancel(); <-done }
}
