package gateway

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/s3/healthcheck"
	"github.com/ashlar/ashlar/protocol"
)

// openTimeout is how long a request waits while the gateway is still connecting to its cluster. Once connected, the SDK
// waits equally long.
const openTimeout = 30 * time.Second

// readinessTimeout is how long a readiness check waits for the gateway to connect to its cluster. Waiting helps,
// because `mc ready` and container health checks back off after a failure for longer than a typical startup. It is
// below Kubernetes' probe timeout of one second.
const readinessTimeout = 600 * time.Millisecond

// StoppingHeader tells other machines that this one has got a signal, and whether it waits for them or leaves.
const StoppingHeader = "X-Ashlar-Stopping"

// front is the HTTP server's handler. It forwards to the S3 gateway, and responds by itself until the gateway has
// started.
type front struct {
	// refuse writes an S3 error response while the gateway is not available.
	refuse func(http.ResponseWriter, *http.Request, error)
	// allDisksHang, stopPhase and obstacle may be nil.
	allDisksHang func() bool
	stopPhase    func() string
	obstacle     func() *protocol.Obstacle
	// settled is closed when gateway is set, or never will be.
	settled chan struct{}
	gateway *s3.Gateway
	// running is locked for reading by each request.
	running sync.RWMutex
}

func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.running.RLock()
	defer f.running.RUnlock()
	if f.stopPhase != nil && f.stopPhase() != "" && isReadinessCheck(r) {
		w.Header().Set(StoppingHeader, f.stopPhase())
	}
	if f.allDisksHang != nil && isReadinessCheck(r) && f.allDisksHang() {
		f.refuse(w, r, protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{
			Why: "no disk of this machine responds", Next: "check their connections and the kernel's log",
		}))
		return
	}
	if f.current() == nil && healthcheck.Of(r) != healthcheck.Live {
		timeout := openTimeout
		if healthcheck.Of(r) != healthcheck.None {
			timeout = readinessTimeout
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		select {
		case <-f.settled:
		case <-ctx.Done():
		}
	}
	if g := f.current(); g != nil && isForWebsite(r) {
		g.ServeWebsite(w, r)
		return
	} else if g != nil {
		g.ServeHTTP(w, r)
		return
	}
	obstacle := &protocol.Obstacle{
		Why: "the gateway waits for the cluster", Next: "start the metaservers; the gateway's log says why it does not reach them",
	}
	if f.obstacle != nil {
		obstacle = cmp.Or(f.obstacle(), obstacle)
	}
	f.refuse(w, r, protocol.Errorf(protocol.Unavailable, "%w", obstacle))
}

func isReadinessCheck(r *http.Request) bool {
	check := healthcheck.Of(r)
	return check != healthcheck.None && check != healthcheck.Live && !healthcheck.AsksToStop(r) && !isForWebsite(r)
}

// Refuse responds to a request with err.
func (f *front) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	if g := f.current(); g != nil {
		g.Refuse(w, r, err)
		return
	}
	f.refuse(w, r, err)
}

// current returns the gateway, or nil.
func (f *front) current() *s3.Gateway {
	select {
	case <-f.settled:
		return f.gateway
	default:
		return nil
	}
}

// awaitRequests returns when the running requests have finished, and so have been logged.
func (f *front) awaitRequests() {
	f.running.Lock()
	defer f.running.Unlock()
}
