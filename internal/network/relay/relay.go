// Package relay chooses the path to each server: direct, or through a metaserver that relays the bytes
// (protocol/rpc/tunnel.go). Calls that fail or take long start a check in the background, so a dead server delays no call
// more than it would without relays. If that check finds no working path, it tells the function of OnFailure.
package relay

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// slowCall is how long a call may take before the path to its server is checked. A call that fails has it checked at once.
	slowCall = 1500 * time.Millisecond
	// checkPause is the shortest interval between two checks for one server. relayedPause is the interval while calls
	// are relayed and succeed.
	checkPause   = 5 * time.Second
	relayedPause = 30 * time.Second
	// maxChecks bounds the checks that run at once, so that a dead rack causes few handshakes.
	maxChecks = 16
	// headStart is how long a check tries only the direct path. After maxHeadStart, it tries all relays.
	headStart    = 250 * time.Millisecond
	maxHeadStart = 2 * time.Second
	// directGrace is how much longer than a relay the direct path may take, and still be chosen.
	directGrace = time.Second
)

// Probe checks the path to addr through the relay via, or the direct one if via is "". A timeout of 0 means the usual one.
type Probe func(ctx context.Context, addr, via string, timeout time.Duration) error

// Paths has the path to each server. Clients with the same certificate may share one.
type Paths struct {
	find   func(addr string) []string
	log    *slog.Logger
	life   context.Context
	end    context.CancelFunc
	checks chan struct{}
	failed atomic.Pointer[func(addr string, probe Probe)]

	mu sync.Mutex
	of map[string]*Destination
}

// NewPaths returns Paths with direct paths. find returns the client addresses of the metaservers that may relay to addr.
// log may be nil.
func NewPaths(find func(addr string) []string, log *slog.Logger) *Paths {
	r := &Paths{find: find, log: cmp.Or(log, slog.New(slog.DiscardHandler)), checks: make(chan struct{}, maxChecks)}
	r.of = map[string]*Destination{}
	r.life, r.end = context.WithCancel(context.Background())
	return r
}

// Close ends the checks. The paths stay as they are.
func (r *Paths) Close() { r.end() }

// OnFailure sets the function that is called when a check finds no working path to addr. It must not block.
func (r *Paths) OnFailure(failed func(addr string, probe Probe)) { r.failed.Store(&failed) }

// Destination is a server with the path to it. A nil destination is always called directly.
type Destination struct {
	paths *Paths
	addr  string
	path  atomic.Pointer[Path]
	// Checked is when the last check began.
	Checked atomic.Pointer[time.Time]
}

// Path leads to a server. Its connections are closed when Life ends, because their calls would only time out.
type Path struct {
	// Via is the address of the relay, or "".
	Via string
	// Life ends when another path replaces this one.
	Life context.Context
	end  context.CancelFunc
}

func newPath(via string) *Path {
	p := &Path{Via: via}
	p.Life, p.end = context.WithCancel(context.Background())
	return p
}

// DestinationOf returns the server at addr; nil if r is nil.
func (r *Paths) DestinationOf(addr string) *Destination {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of[addr] == nil {
		d := &Destination{paths: r, addr: addr}
		d.path.Store(newPath(""))
		d.Checked.Store(&time.Time{})
		r.of[addr] = d
	}
	return r.of[addr]
}

// CurrentPath returns the path for new connections.
func (d *Destination) CurrentPath() *Path {
	if d == nil {
		return &Path{Life: context.Background()}
	}
	return d.path.Load()
}

// Watch runs a call, and starts a check if the call fails or takes long.
func (d *Destination) Watch(probe Probe, call func() error) error {
	if d == nil {
		return call()
	}
	if d.path.Load().Via != "" {
		d.startCheck(probe, relayedPause)
	}
	slow := time.AfterFunc(slowCall, func() { d.startCheck(probe, checkPause) })
	defer slow.Stop()
	err := call()
	if err != nil {
		d.startCheck(probe, checkPause)
	}
	return err
}

// startCheck chooses the path again, unless the last check began less than pause ago.
func (d *Destination) startCheck(probe Probe, pause time.Duration) {
	last, now := d.Checked.Load(), time.Now()
	if now.Sub(*last) < pause {
		return
	}
	select {
	case d.paths.checks <- struct{}{}:
	default:
		return
	}
	isFirst := d.Checked.CompareAndSwap(last, &now)
	go func() {
		defer func() { <-d.paths.checks }()
		if !isFirst {
			return
		}
		var works atomic.Bool
		d.SetPath(d.ChoosePath(func(ctx context.Context, addr, via string, timeout time.Duration) error {
			err := probe(ctx, addr, via, timeout)
			if err == nil {
				works.Store(true)
			}
			return err
		}))
		if failed := d.paths.failed.Load(); failed != nil && !works.Load() {
			(*failed)(d.addr, probe)
		}
	}()
}

// ChoosePath returns a relay only if the direct path fails after that relay has worked. So a server that was frozen or
// has restarted is still called directly. If no path works, the present one stays: the server may only be overloaded.
func (d *Destination) ChoosePath(probe Probe) (via string) {
	paths := d.listPaths()
	if len(paths) == 1 {
		return ""
	}
	begun := time.Now()
	via = d.findWorkingPath(probe, paths)
	if via == "" || probe(d.paths.life, d.addr, "", time.Since(begun)+directGrace) == nil {
		return ""
	}
	return via
}

// listPaths returns "" for the direct path, then the present relay, and then the other relays.
func (d *Destination) listPaths() []string {
	paths, present := []string{""}, d.path.Load().Via
	for _, via := range d.paths.find(d.addr) {
		switch via {
		case d.addr:
		case present:
			paths = slices.Insert(paths, 1, via)
		default:
			paths = append(paths, via)
		}
	}
	return paths
}

// findWorkingPath returns the first path on which a probe succeeds, or else the present one. The probes begin at growing
// intervals: each relay costs three TLS handshakes, and the usual cause of slow calls is that the servers lack CPU time.
func (d *Destination) findWorkingPath(probe Probe, paths []string) (via string) {
	ctx, cancel := context.WithCancel(d.paths.life)
	defer cancel()
	type result struct {
		via   string
		works bool
	}
	results := make(chan result, len(paths))
	for i, via := range paths {
		go func() {
			isDue := sleep.For(ctx, min(time.Duration(i*i)*headStart, maxHeadStart))
			results <- result{via, isDue && probe(ctx, d.addr, via, 0) == nil}
		}()
	}
	for range paths {
		if r := <-results; r.works {
			return r.via
		}
	}
	return d.path.Load().Via
}

// SetPath ends the present path, unless it leads through the same relay.
func (d *Destination) SetPath(via string) {
	if via == d.path.Load().Via || d.paths.life.Err() != nil {
		return
	}
	d.path.Swap(newPath(via)).end()
	if via == "" {
		d.paths.log.Info("calls to a server are no longer relayed", "server", d.addr)
		return
	}
	d.paths.log.Warn("a server can only be reached through a metaserver; check the firewalls and the MTU between this machine and the server",
		"server", d.addr, "through", via)
}
