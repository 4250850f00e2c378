package rpc

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// firstAcceptPause and maxAcceptPause bound the exponential backoff after Accept fails.
const (
	firstAcceptPause = 5 * time.Millisecond
	maxAcceptPause   = time.Second
)

// NewPatientListener wraps ln. Its Accept logs and waits out temporary errors, such as having no
// file descriptors left, because ending the server would end all that it serves. Close
// ends the wait.
func NewPatientListener(ln net.Listener, log *slog.Logger) net.Listener {
	return &retryingListener{Listener: ln, log: log, closed: make(chan struct{})}
}

type retryingListener struct {
	net.Listener
	log     *slog.Logger
	once    sync.Once
	closed  chan struct{}
	failing outage
}

// failingFor returns for how long Accept has failed.
func (p *retryingListener) failingFor() time.Duration { return p.failing.length(time.Now()) }

// outage measures for how long something, such as Accept, has failed again and again.
type outage struct {
	// gap replaces outageGap, unless it is 0.
	gap time.Duration

	mu          sync.Mutex
	began, last time.Time
}

// outageGap is the longest time between two failures of one outage. While Accept fails, it
// tries again after maxAcceptPause at the latest. So if there was no failure for longer
// than outageGap, Accept works again and waits for a connection.
const outageGap = 2 * maxAcceptPause

func (o *outage) addFailure(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.last) > cmp.Or(o.gap, outageGap) {
		o.began = now
	}
	o.last = now
}

func (o *outage) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.began, o.last = time.Time{}, time.Time{}
}

func (o *outage) length(now time.Time) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.last) > cmp.Or(o.gap, outageGap) {
		return 0
	}
	return o.last.Sub(o.began)
}

func (p *retryingListener) Accept() (net.Conn, error) {
	backoff := sleep.Backoff{First: firstAcceptPause, Max: maxAcceptPause}
	for n := 0; ; n++ {
		c, err := p.Listener.Accept()
		if err == nil || !isTemporary(err) {
			p.failing.end()
			return c, err
		}
		p.failing.addFailure(time.Now())
		pause := backoff.Pause(n)
		p.log.Warn("cannot accept connections now", "port", p.Addr(), "next_try_in", pause, "error", err)
		select {
		case <-time.After(pause):
		case <-p.closed:
			return nil, net.ErrClosed
		}
	}
}

func (p *retryingListener) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.Listener.Close()
}

// isTemporary reports whether an error of accept(2) does not concern the port itself.
func isTemporary(err error) bool {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return false
	}
	switch errno {
	case syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK, syscall.EOPNOTSUPP, syscall.EFAULT:
		return false
	}
	return true
}
