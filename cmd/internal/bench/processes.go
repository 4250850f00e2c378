package bench

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// startTimeout limits the wait until started servers are ready, and startPause is the time between two checks.
	startTimeout = 2 * time.Minute
	startPause   = 100 * time.Millisecond
)

// Processes are the servers that a run has started. The caller must call Stop.
type Processes struct {
	// Dir is the directory for the servers' logs. It must exist.
	Dir string
	// Env is the servers' environment; nil means that they inherit this process's.
	Env []string

	started []*process
}

type process struct {
	name string
	cmd  *exec.Cmd
	// ended is closed when the process has exited.
	ended chan struct{}
}

// Start runs the program at path. words is its command line, from its own name on. Its output goes to name.log.
func (p *Processes) Start(name, path string, words ...string) error {
	log, err := os.Create(filepath.Join(p.Dir, name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(path)
	cmd.Args, cmd.Env, cmd.Stdout, cmd.Stderr = words, p.Env, log, log
	// The server gets a process group of its own. So ^C in the terminal reaches only this
	// process, which then cleans up and stops the servers.
	cmd.SysProcAttr = inOwnGroup()
	if err := cmd.Start(); err != nil {
		return err
	}
	one := &process{name, cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Its log says why it has exited.
		close(one.ended)
	}()
	p.started = append(p.started, one)
	return nil
}

// Await repeats check until it succeeds. It fails if a process has exited.
func (p *Processes) Await(ctx context.Context, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		last := check(ctx)
		for _, one := range p.started {
			select {
			case <-one.ended:
				return protocol.Errorf(protocol.Unavailable, "the server %s of this run has exited; its log is in %s", one.name, p.Dir)
			default:
			}
		}
		if last == nil {
			return nil
		}
		if !sleep.For(ctx, startPause) {
			return protocol.Errorf(protocol.Unavailable, "the servers of this run did not start; their logs are in %s: %w", p.Dir, last)
		}
	}
}

// PIDs returns the process ids of the servers.
func (p *Processes) PIDs() []int {
	var out []int
	for _, one := range p.started {
		out = append(out, one.cmd.Process.Pid)
	}
	return out
}

// Stop kills all servers. Nobody needs their data, and some take many seconds to shut down.
func (p *Processes) Stop() {
	for _, one := range p.started {
		_ = one.cmd.Process.Kill() // It may have exited.
	}
	for _, one := range p.started {
		<-one.ended
	}
}

// FreeAddresses finds n free ports on loopback. Another program may take one before it is used;
// then the start fails.
func FreeAddresses(n int) ([]string, error) {
	var out []string
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		out = append(out, ln.Addr().String())
	}
	return out, nil
}
