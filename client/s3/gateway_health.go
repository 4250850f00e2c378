package s3

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const healthOperation = "CheckHealth"

// Programs that were made for MinIO send unsigned health checks before they begin: `mc ready`, `mc ping` and container
// probes. So these paths respond as they do in MinIO.
const healthPrefix = "/minio/health/"

const (
	// healthTimeout is how long a health check waits for the cluster. Kubernetes waits one second for the check.
	healthTimeout = 750 * time.Millisecond
	// probeTimeout bounds one request for the cluster's status. It is short, so that a request stuck since an outage
	// does not hide the recovery.
	probeTimeout = 2 * time.Second
)

// healthChecks has the condition that each path checks. nil means a liveness check: the gateway only has to respond.
var healthChecks = map[string]func(*pb.ClusterStatus) bool{
	"live":         nil,
	"ready":        canRead,
	"cluster":      canWrite,
	"cluster/read": canRead,
}

func canRead(s *pb.ClusterStatus) bool { return s.NotServing == "" }

// canWrite reports whether the metaservers accept new objects, and enough blockservers in enough zones accept new
// blocks.
func canWrite(s *pb.ClusterStatus) bool {
	takers, zones := uint32(0), map[string]bool{}
	for _, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP && n.Reachable && !n.Full {
			takers++
			zones[n.Zone] = true
		}
	}
	isLeaderless := len(s.Members) > 0 && !slices.ContainsFunc(s.Members, (*pb.MetaMember).GetLeader)
	return canRead(s) && !isLeaderless && !s.MetaserversFull && takers >= s.Quorum && len(zones) >= int(min(s.QuorumZones, s.Quorum))
}

// isHealthCheck reports whether the request is a health check. With a signature or a query, it is about an object of
// the bucket minio.
func (q *request) isHealthCheck() bool {
	r := q.http
	path, found := strings.CutPrefix(r.URL.Path, healthPrefix)
	if !found || r.URL.RawQuery != "" || r.Header.Get("Authorization") != "" || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	_, known := healthChecks[path]
	bucket, _ := q.gateway.splitPath(r)
	return known && bucket == "minio"
}

func (q *request) checkHealth() error {
	q.operation = operation{name: healthOperation}
	if check := healthChecks[strings.TrimPrefix(q.http.URL.Path, healthPrefix)]; check != nil {
		status, err := q.gateway.prober.awaitStatus(q.ctx(), q.gateway.client)
		if err != nil {
			return err
		}
		if !check(status) {
			return refuse("ServiceUnavailable", "the cluster cannot do this now; `ashlar status` shows why")
		}
		if err := q.gateway.selfCheck.findFault(status, q.gateway.probeNode); err != nil {
			return err
		}
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// prober lets all health checks share one request to the cluster. They bypass admission control, so their number has no
// bound.
type prober struct {
	mu      sync.Mutex
	running *probe
}

// probe is one request for the status of the cluster. The other fields are set before done is closed.
type probe struct {
	done   chan struct{}
	status *pb.ClusterStatus
	err    error
}

// awaitStatus returns the status of the cluster, or fails after healthTimeout. c is nil while there is no client.
func (p *prober) awaitStatus(ctx context.Context, c *client.Client) (*pb.ClusterStatus, error) {
	if c == nil {
		return nil, protocol.Errorf(protocol.Unavailable, "the gateway waits for the cluster; `ashlar status` shows why")
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	shared := p.join(c)
	select {
	case <-shared.done:
		if shared.err != nil {
			return nil, protocol.Errorf(protocol.Unavailable, "the status of the cluster is unknown: %w", shared.err)
		}
		return shared.status, nil
	case <-ctx.Done():
		return nil, protocol.Errorf(protocol.Unavailable,
			"the metaservers have not responded within %s; `ashlar status` shows which of them run", healthTimeout)
	}
}

// join returns the running probe, or starts one.
func (p *prober) join(c *client.Client) *probe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil {
		return p.running
	}
	started := &probe{done: make(chan struct{})}
	p.running = started
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		started.status, started.err = c.Status(ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running = nil
		close(started.done)
	}()
	return started
}
