package cli_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// asCommand is a variable that makes this test's binary run as the ashlar command.
const asCommand = "ASHLAR_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		os.Exit(cli.Main(app.Config{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: func(string) (string, bool) { return "", false }}, os.Args[1:]))
	}
	if signal.Ignored(syscall.SIGHUP) {
		// Tests that were started with nohup ignore SIGHUP, and so would their servers.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	os.Exit(m.Run())
}

// waitTimeout bounds every wait for a state.
const waitTimeout = time.Minute

func command(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Env = append(os.Environ(), asCommand+"=1")
	return cmd
}

// freeAddress returns a loopback address that nothing listens on. The system does not give its port
// to another test while the server starts.
func freeAddress(t *testing.T) string {
	t.Helper()
	free, err := cluster.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}

// serverProcess is a process that runs one server.
type serverProcess struct {
	*exec.Cmd
	t      *testing.T
	client string // or the blockserver's address
	admin  string
	dir    string
}

func startServer(t *testing.T, s *serverProcess) *serverProcess {
	t.Helper()
	s.t = t
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Process.Kill() })
	return s
}

func newMetaserver(t *testing.T, args ...string) *serverProcess {
	s := &serverProcess{client: freeAddress(t), admin: freeAddress(t), dir: filepath.Join(t.TempDir(), "meta")}
	s.Cmd = command(t, append([]string{
		"metaserver", "--dir", s.dir, "--client-listen", s.client,
		"--raft-listen", freeAddress(t), "--admin-listen", s.admin, "--redundancy", "1", "--quorum", "1", "--bootstrap", "--listen-first", "0s",
	}, args...)...)
	return s
}

func httpGet(url string) string {
	resp, err := http.Get(url) //nolint:noctx // bounded by the server's end
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

func (s *serverProcess) waitReady() {
	s.t.Helper()
	wait.Until(s.t, "the server is ready", func() bool { return httpGet("http://"+s.admin+"/readyz") != "" })
}

// stopWell sends a signal and expects exit status 0.
func (s *serverProcess) stopWell(sig syscall.Signal) {
	s.t.Helper()
	if err := s.Process.Signal(sig); err != nil {
		s.t.Fatal(err)
	}
	if err := s.Wait(); err != nil {
		s.t.Errorf("after %v: %v", sig, err)
	}
}

// TestServersOutliveTheirLog: the program that reads a server's output ends, or hangs
// until the pipe is full. The server keeps running, counts the lines that it could not
// write, and stops normally.
func TestServersOutliveTheirLog(t *testing.T) {
	t.Parallel()
	for name, asleep := range map[string]bool{"gone": false, "asleep": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if asleep { // and the pipe is full
				_ = w.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
				_, _ = w.Write(make([]byte, 1<<20))
			} else {
				_ = r.Close()
			}
			s := newMetaserver(t, "--log-level", "debug")
			s.Stdout, s.Stderr = w, w
			startServer(t, s)
			_ = w.Close()
			s.waitReady()
			if !asleep {
				wait.Until(t, "lost lines are counted", func() bool {
					for line := range strings.Lines(httpGet("http://" + s.admin + "/metrics")) {
						if lost, ok := strings.CutPrefix(line, "ashlar_meta_log_lines_lost "); ok && lost != "0\n" {
							return true
						}
					}
					return false
				})
			}
			s.stopWell(syscall.SIGTERM)
		})
	}
}

// TestCommandsEndWithTheirPipe: a command ends when nobody reads its output, as in
// `ashlar help | head`.
func TestCommandsEndWithTheirPipe(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Close()
	var said bytes.Buffer
	cmd := command(t, "version")
	cmd.Stdout, cmd.Stderr = w, &said
	err = cmd.Run()
	_ = w.Close()
	status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !status.Signaled() || status.Signal() != syscall.SIGPIPE || said.Len() > 0 {
		t.Errorf("ended with %v and said %q", err, &said)
	}
}

// TestHangup: SIGHUP stops a server in an orderly way, unless it was started with nohup.
func TestHangup(t *testing.T) {
	t.Parallel()
	s := startServer(t, newMetaserver(t))
	s.waitReady()
	s.stopWell(syscall.SIGHUP)

	s = newMetaserver(t)
	s.Args = append([]string{"sh", "-c", `trap "" HUP; exec "$0" "$@"`}, append([]string{s.Path}, s.Args[1:]...)...)
	s.Path = "/bin/sh"
	startServer(t, s)
	s.waitReady()
	if err := s.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	// A server that did not ignore SIGHUP would handle it first, and this second signal
	// would kill the server.
	s.stopWell(syscall.SIGTERM)
}

// TestStopWhileWaitingToJoin: a metaserver can be stopped while no server answers at the
// address that it wants to join.
func TestStopWhileWaitingToJoin(t *testing.T) {
	t.Parallel()
	s := &serverProcess{}
	s.Cmd = command(t, "metaserver", "--dir", filepath.Join(t.TempDir(), "meta"), "--client-listen", freeAddress(t),
		"--raft-listen", freeAddress(t), "--admin-listen", freeAddress(t), "--join", freeAddress(t))
	log, err := s.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	startServer(t, s)
	if _, err := log.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, log) }()
	s.stopWell(syscall.SIGTERM)
}

// TestStopAStartThatHangs: reading a file of the folder never ends, as on a disk that
// does not answer. The process still stops.
func TestStopAStartThatHangs(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	s := startServer(t, newMetaserver(t))
	s.waitReady()
	s.stopWell(syscall.SIGTERM)
	current := filepath.Join(s.dir, "replica", "state", "CURRENT")
	if err := errors.Join(os.Remove(current), syscall.Mkfifo(current, 0o600)); err != nil {
		t.Fatal(err)
	}
	again := command(t, s.Args[1:]...)
	s = startServer(t, &serverProcess{Cmd: again, admin: s.admin})
	wait.Until(t, "it listens", func() bool {
		conn, err := net.Dial("tcp", s.admin)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	s.stopWell(syscall.SIGTERM)
}

// TestStopDuringASlowDownload: a server can be stopped although a client never reads the
// rest of a block.
func TestStopDuringASlowDownload(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := startServer(t, newMetaserver(t))
	m.waitReady()
	b := &serverProcess{client: freeAddress(t)}
	b.Cmd = command(t, "blockserver", "--data", filepath.Join(t.TempDir(), "disk"), "--metaservers", m.client, "--listen", b.client)
	startServer(t, b)
	wait.Until(t, "the node is ready", func() bool { return httpGet("http://"+b.client+"/readyz") != "" })
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: []string{m.client}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	content := make([]byte, 16<<20)
	_, _ = rand.Read(content)
	hash, err := c.PutBlock(ctx, content)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", b.client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.(*net.TCPConn).SetReadBuffer(4096)
	fmt.Fprintf(conn, "GET /v1/blocks/%s HTTP/1.1\r\nHost: %s\r\n\r\n", hash, b.client)
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	b.stopWell(syscall.SIGTERM)
	m.stopWell(syscall.SIGTERM)
}

// TestPortInUse: the error names the port and the flag, and gives no advice that is meant
// for clients.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	taken := ln.Addr().String()
	_, port, _ := net.SplitHostPort(taken)
	dir := t.TempDir()
	for flag, args := range map[string][]string{
		"--raft-listen": {"metaserver", "--bootstrap", "--dir", filepath.Join(dir, "a"), "--client-listen", freeAddress(t), "--admin-listen", freeAddress(t), "--raft-listen", taken},
		"--listen":      {"blockserver", "--data", filepath.Join(dir, "b"), "--listen", taken},
		"--base-port":   {"dev", "--dir", filepath.Join(dir, "c"), "--base-port", port},
	} {
		var said bytes.Buffer
		cmd := command(t, args...)
		cmd.Stderr = &said
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() != app.ExitUnavailable || !strings.Contains(said.String(), "port "+port) ||
			!strings.Contains(said.String(), flag) || strings.Contains(said.String(), "--endpoints") {
			t.Errorf("%s: %v, %s", args[0], err, &said)
		}
	}
}
