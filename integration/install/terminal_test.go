//go:build scenarios

package install_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// timeout bounds one command; the first one compiles everything.
const timeout = 15 * time.Minute

// terminal is one shell in which a user types commands.
type terminal struct {
	t     *testing.T
	shell *exec.Cmd
	keys  io.WriteCloser
	lines chan string
}

// openTerminal starts a shell in dir. It ends with the test.
func openTerminal(t *testing.T, h *home, dir string) *terminal {
	t.Helper()
	screen, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("bash", "--norc", "--noprofile")
	shell.Dir, shell.Env, shell.Stdout, shell.Stderr = dir, h.env, out, out
	keys, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = out.Close()
	x := &terminal{t: t, shell: shell, keys: keys, lines: make(chan string, 1024)}
	go func() {
		defer close(x.lines)
		scanner := bufio.NewScanner(screen)
		for scanner.Scan() {
			x.lines <- scanner.Text()
		}
	}()
	t.Cleanup(func() {
		_ = x.close()
		_ = screen.Close()
	})
	return x
}

// close stops the shell, or the command that replaced it, like ^C does, and returns its
// exit error.
func (x *terminal) close() error {
	_ = x.keys.Close()
	_ = x.shell.Process.Signal(syscall.SIGINT)
	for line := range x.lines {
		x.t.Log(line)
	}
	return x.shell.Wait()
}

// end is printed after the output of a command, with its exit code.
const end = "-- end of output --"

// run types a command and returns its output and exit code.
func (x *terminal) run(command string) (printed []string, status int) {
	x.t.Helper()
	x.typeCommand(command)
	x.sendKeys("printf '%s %d\\n' '" + end + "' $?\n")
	for _, line := range x.readUntil(func(line string) bool { return strings.Contains(line, end) }) {
		before, after, last := strings.Cut(line, end)
		if before != "" {
			printed = append(printed, before)
		}
		if last {
			if _, err := fmt.Sscan(after, &status); err != nil {
				x.t.Fatalf("%s: no exit code in %q: %v", command, line, err)
			}
		}
	}
	return printed, status
}

// runServer types a command that keeps running and replaces the shell. It returns the output
// up to the line that begins with last.
func (x *terminal) runServer(command, last string) []string {
	x.t.Helper()
	x.typeCommand("exec " + command)
	return x.readUntil(func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), last) })
}

func (x *terminal) typeCommand(command string) {
	x.t.Helper()
	x.t.Log("$ " + command)
	x.sendKeys(command + "\n")
}

func (x *terminal) sendKeys(text string) {
	x.t.Helper()
	if _, err := io.WriteString(x.keys, text); err != nil {
		x.t.Fatal(err)
	}
}

// readUntil returns what is printed up to the first line that is the last.
func (x *terminal) readUntil(last func(line string) bool) []string {
	x.t.Helper()
	late := time.NewTimer(timeout)
	defer late.Stop()
	var printed []string
	for {
		select {
		case line, ok := <-x.lines:
			if !ok {
				x.t.Fatalf("ended too early; printed:\n%s", strings.Join(printed, "\n"))
			}
			printed = append(printed, line)
			if last(line) {
				return printed
			}
		case <-late.C:
			x.t.Fatalf("did not end within %s; printed:\n%s", timeout, strings.Join(printed, "\n"))
		}
	}
}
