package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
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

// Relays chooses the path to each server: direct, or through a metaserver that relays the bytes (tunnel.go). Calls that
// fail or take long start a check in the background, so a dead server delays no call more than without Relays. Clients
// with the same certificate may share one.
type Relays struct {
	find   func(addr string) []string
	log    *slog.Logger
	life   context.Context
	end    context.CancelFunc
	checks chan struct{}
	// of has the *destination of each address.
	of sync.Map
}

// NewRelays returns Relays with direct paths. find returns the client addresses of the metaservers that may relay to addr.
// log may be nil.
func NewRelays(find func(addr string) []string, log *slog.Logger) *Relays {
	r := &Relays{find: find, log: cmp.Or(log, slog.New(slog.DiscardHandler)), checks: make(chan struct{}, maxChecks)}
	r.life, r.end = context.WithCancel(context.Background())
	return r
}

// Close ends the checks. The paths stay as they are.
func (r *Relays) Close() { r.end() }

// destination is a server with the path to it. A nil destination is always called directly.
type destination struct {
	relays *Relays
	addr   string
	path   atomic.Pointer[serverPath]
	// checked is when the last check began.
	checked atomic.Pointer[time.Time]
}

// serverPath leads to a server. Its connections are closed when life ends, because their calls would only time out.
type serverPath struct {
	// via is the address of the relay, or "".
	via  string
	life context.Context
	end  context.CancelFunc
}

func newPath(via string) *serverPath {
	p := &serverPath{via: via}
	p.life, p.end = context.WithCancel(context.Background())
	return p
}

func (r *Relays) destinationOf(addr string) *destination {
	if r == nil {
		return nil
	}
	d := &destination{relays: r, addr: addr}
	d.path.Store(newPath(""))
	d.checked.Store(&time.Time{})
	known, _ := r.of.LoadOrStore(addr, d)
	return known.(*destination)
}

func (d *destination) currentPath() *serverPath {
	if d == nil {
		return &serverPath{life: context.Background()}
	}
	return d.path.Load()
}

// watch runs a call of c, and starts a check if the call fails or takes long.
func (d *destination) watch(c *Client, call func() error) error {
	if d == nil {
		return call()
	}
	if d.path.Load().via != "" {
		d.startCheck(c, relayedPause)
	}
	slow := time.AfterFunc(slowCall, func() { d.startCheck(c, checkPause) })
	defer slow.Stop()
	err := call()
	if err != nil {
		d.startCheck(c, checkPause)
	}
	return err
}

// startCheck chooses the path again, unless the last check began less than pause ago.
func (d *destination) startCheck(c *Client, pause time.Duration) {
	last, now := d.checked.Load(), time.Now()
	if now.Sub(*last) < pause {
		return
	}
	select {
	case d.relays.checks <- struct{}{}:
	default:
		return
	}
	isFirst := d.checked.CompareAndSwap(last, &now)
	go func() {
		defer func() { <-d.relays.checks }()
		if isFirst {
			d.setPath(d.choosePath(c))
		}
	}()
}

// choosePath returns a relay only if the direct path fails after that relay has worked. So a server that was frozen or
// has restarted is still called directly. If no path works, the present one stays: the server may only be overloaded.
func (d *destination) choosePath(c *Client) (via string) {
	paths := d.listPaths()
	if len(paths) == 1 {
		return ""
	}
	begun := time.Now()
	via = d.findWorkingPath(c, paths)
	if via == "" || c.probe(d.relays.life, d.addr, "", time.Since(begun)+directGrace) == nil {
		return ""
	}
	return via
}

// listPaths returns "" for the direct path, then the present relay, and then the other relays.
func (d *destination) listPaths() []string {
	paths, present := []string{""}, d.path.Load().via
	for _, via := range d.relays.find(d.addr) {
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
func (d *destination) findWorkingPath(c *Client, paths []string) (via string) {
	ctx, cancel := context.WithCancel(d.relays.life)
	defer cancel()
	type result struct {
		via   string
		works bool
	}
	results := make(chan result, len(paths))
	for i, via := range paths {
		go func() {
			isDue := sleep.For(ctx, min(time.Duration(i*i)*headStart, maxHeadStart))
			results <- result{via, isDue && c.probe(ctx, d.addr, via, DialTimeout) == nil}
		}()
	}
	for range paths {
		if r := <-results; r.works {
			return r.via
		}
	}
	return d.path.Load().via
}

func (d *destination) setPath(via string) {
	if via == d.path.Load().via || d.relays.life.Err() != nil {
		return
	}
	d.path.Swap(newPath(via)).end()
	if via == "" {
		d.relays.log.Info("calls to a server are no longer relayed", "server", d.addr)
		return
	}
	d.relays.log.Warn("a server can only be reached through a metaserver; check the firewalls and the MTU between this machine and the server",
		"server", d.addr, "through", via)
}
