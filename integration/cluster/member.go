package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/proxy"
)

// stopTimeout bounds the wait for a server that was asked to end.
const stopTimeout = 30 * time.Second

// Member is one server process. Its methods are safe for concurrent use.
type Member struct {
	// Name is its role and number, such as "meta-1".
	Name string
	// Address is the client port of a metaserver, or the port of a blockserver or gateway.
	Address string
	// Admin is a metaserver's admin port.
	Admin string
	// Data is its data folder.
	Data string
	// Machine, Disk and Proxies are set if Config asked for them. There is one proxy per
	// port; those of a metaserver are for its client, Raft and admin port.
	Machine *machines.Machine
	Disk    *machines.Disk
	Proxies []*proxy.Proxy

	binary, dir string
	// token lets it join a cluster with TLS.
	token string
	// args is the command line. begin has further arguments for a start with an empty
	// folder.
	args, begin []string

	// changing is held during operations that end and start the process in several steps.
	changing sync.Mutex

	mu   sync.Mutex
	more []string
	cmd  *exec.Cmd
	done chan struct{}
	exit error
}

// WithArgs sets additional arguments for the next starts; without arguments it removes them.
func (m *Member) WithArgs(args ...string) *Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.more = args
	return m
}

// Start starts the process on its folder and ports. Its output goes to a log. flags apply
// to this run only.
func (m *Member) Start(flags ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running() {
		return fmt.Errorf("%s runs already", m.Name)
	}
	log, err := os.OpenFile(m.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	line := slices.Concat(m.machineCommand(), []string{m.binary}, m.args, m.begin, m.more, flags)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = m.environment()
	EndWithTest(cmd)
	if err := cmd.Start(); err != nil {
		_ = log.Close()
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	done := make(chan struct{})
	m.cmd, m.done = cmd, done
	go func() {
		err := cmd.Wait()
		_ = log.Close()
		m.mu.Lock()
		m.exit = err
		m.mu.Unlock()
		close(done)
	}()
	return nil
}

// Upgrade starts a stopped server with another binary, which later starts use too.
func (m *Member) Upgrade(binary string) error {
	m.SetBinary(binary)
	return m.Start()
}

// SetBinary installs another binary for the next starts.
func (m *Member) SetBinary(binary string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.binary = binary
}

// Command prepares binary to run on the machine and the data folder of a stopped server.
func (m *Member) Command(ctx context.Context, binary string) *exec.Cmd {
	line := slices.Concat(m.machineCommand(), []string{binary}, m.args)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env = m.environment()
	return cmd
}

func (m *Member) environment() []string { return Environment(m.logPath() + ".config") }

func (m *Member) machineCommand() []string {
	if m.Machine == nil {
		return nil
	}
	return m.Machine.EnterCommand()
}

// StartIfStopped starts the server unless it runs. Like Restart and Replace, it can be called by
// several goroutines at once.
func (m *Member) StartIfStopped() error {
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.Running() {
		return nil
	}
	return m.Start()
}

// Restart kills the process if it runs, and starts it again.
func (m *Member) Restart() error {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.Kill()
	return m.Start()
}

// Replace kills the process if it runs, deletes its folder, and lets the metaserver join
// again as a new member, through the metaserver with this admin address.
func (m *Member) Replace(admin string) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.Kill()
	if err := os.RemoveAll(m.Data); err != nil {
		return err
	}
	m.mu.Lock()
	m.begin = m.joinFlags(admin)
	m.mu.Unlock()
	return m.Start()
}

func (m *Member) joinFlags(admin string) []string {
	if m.token == "" {
		return []string{"--join", admin}
	}
	return []string{"--join", admin, "--token", m.token}
}

// Kill ends the process by SIGKILL and waits for its end.
func (m *Member) Kill() { m.signalAndWait(syscall.SIGKILL) }

// Stop ends the process by SIGTERM, waits, and returns its exit error.
func (m *Member) Stop() error {
	m.signalAndWait(syscall.SIGTERM)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.exit
}

// Freeze stops the process by SIGSTOP and waits until all its threads have stopped.
// kill(2) returns earlier: the signal first stops one thread, which then stops the others,
// and on a busy machine the process can still answer requests meanwhile. Thaw continues
// the process.
func (m *Member) Freeze() {
	m.signal(sigStop)
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	for pid := m.Pid(); pid != 0 && m.Running() && !isStopped(pid); {
		<-look.C
	}
}

// isStopped reports whether no thread of a process runs. The kernel's states are: T
// stopped, t stopped by a tracer, Z and X ended.
func isStopped(pid int) bool {
	stats, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return false
	}
	for _, path := range stats {
		// The state follows the command's name, which is in brackets and may itself
		// contain brackets.
		text, err := os.ReadFile(path)
		end := bytes.LastIndexByte(text, ')')
		if err == nil && (end < 0 || end+2 >= len(text) || !bytes.ContainsRune([]byte("TtZX"), rune(text[end+2]))) {
			return false
		}
	}
	return true
}

// Thaw continues a frozen process.
func (m *Member) Thaw() { m.signal(sigContinue) }

// Running reports whether the process runs.
func (m *Member) Running() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.running()
}

// Pid returns the process id, or 0 if it does not run.
func (m *Member) Pid() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.running() {
		return 0
	}
	return m.cmd.Process.Pid
}

// LogTail returns the end of the member's log.
func (m *Member) LogTail() string {
	const most = 8000
	text, err := os.ReadFile(m.logPath())
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-most):])
}

// describeProcess says how the process has ended, because a signal leaves nothing in its log.
func (m *Member) describeProcess() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.cmd == nil:
		return "never started"
	case m.running():
		return "running"
	}
	return "ended with " + m.cmd.ProcessState.String()
}

func (m *Member) logPath() string { return filepath.Join(m.dir, m.Name+".log") }

func (m *Member) running() bool {
	if m.cmd == nil {
		return false
	}
	select {
	case <-m.done:
		return false
	default:
		return true
	}
}

func (m *Member) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running() {
		_ = m.cmd.Process.Signal(s)
	}
}

func (m *Member) signalAndWait(s syscall.Signal) {
	m.signal(s)
	m.waitForEnd()
}

func (m *Member) terminate() {
	m.signal(sigContinue)
	m.signal(syscall.SIGTERM)
}

// waitForEnd waits until the process has ended, and kills it after stopTimeout.
func (m *Member) waitForEnd() {
	m.mu.Lock()
	done := m.done
	m.mu.Unlock()
	if done == nil {
		return
	}
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
		m.signal(syscall.SIGKILL)
		<-done
	}
}

// useNewFolder makes a metaserver's next start use a new folder and the flags in begin.
func (m *Member) useNewFolder(begin ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Data += "-anew"
	// args[1] is --dir.
	m.args = slices.Clone(m.args)
	m.args[2] = m.Data
	m.begin = begin
}
