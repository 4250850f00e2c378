package s3

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/s3/healthcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const healthOperation = "CheckHealth"

// A health check can ask for more in a header. Repeating the header with another value cancels the check.
const checkHeader, redundancyCheck = "X-Ashlar-Check", "redundancy"

// MinIO's clients read these headers of the checks cluster and cluster/read, whatever their status.
const writeQuorumHeader, readQuorumHeader, classDefaultsHeader = "X-Minio-Write-Quorum", "X-Minio-Read-Quorum", "X-Minio-Storage-Class-Defaults"

var healthHeaders = []string{writeQuorumHeader, readQuorumHeader, classDefaultsHeader}

const (
	// healthTimeout is how long a health check waits for the cluster. Kubernetes waits one second for the check.
	healthTimeout = 750 * time.Millisecond
	// probeTimeout bounds one request for the cluster's status. It is short, so that a request stuck since an outage
	// does not hide the recovery.
	probeTimeout = 2 * time.Second
	// slowProbe is how long a request for the status takes if the next one may well miss healthTimeout. It needs two
	// round trips: to the leader, and from there to a majority.
	slowProbe = 500 * time.Millisecond
)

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

// isHealthCheck reports whether the request is a health check, and not one for a bucket that its host names.
func (q *request) isHealthCheck() bool {
	return healthcheck.Of(q.http) != healthcheck.None && q.gateway.bucketInHost(hostOf(q.http)) == ""
}

func (q *request) checkHealth() error {
	q.operation = operation{name: healthOperation}
	check, cfg := healthcheck.Of(q.http), &q.gateway.cfg
	var err error
	if check != healthcheck.Live {
		err = q.checkCluster(check)
		if err == nil && cfg.CheckRedundancy != nil && slices.Equal(q.http.Header.Values(checkHeader), []string{redundancyCheck}) {
			err = cfg.CheckRedundancy(q.ctx())
		}
	}
	// As in MinIO, a server that is still starting responds with 503, and every other no is 412.
	if healthcheck.AsksToStop(q.http) && q.gateway.client != nil {
		if err == nil && cfg.CheckMaintenance != nil {
			err = cfg.CheckMaintenance(q.ctx())
		}
		if err != nil {
			err = refuse("PreconditionFailed", asS3(err).Message)
		}
	}
	if err == nil {
		q.response.WriteHeader(http.StatusOK)
	}
	return err
}

func (q *request) checkCluster(check healthcheck.Check) error {
	if q.gateway.client == nil {
		return protocol.Errorf(protocol.Unavailable, "the gateway waits for the cluster; `ashlar status` shows why")
	}
	ctx, cancel := context.WithTimeout(q.ctx(), healthTimeout)
	defer cancel()
	status, err := q.gateway.prober.awaitStatus(ctx, q.gateway.client.Ask, &q.gateway.selfCheck)
	if err != nil {
		return err
	}
	isHealthy := canRead(status)
	switch h := q.response.Header(); check {
	case healthcheck.Cluster:
		isHealthy = canWrite(status)
		h.Set(writeQuorumHeader, strconv.Itoa(int(status.Quorum)))
		h.Set(classDefaultsHeader, "false")
	case healthcheck.ClusterRead:
		h.Set(readQuorumHeader, "1")
		h.Set(classDefaultsHeader, "false")
	}
	if !isHealthy {
		return refuse("ServiceUnavailable", "the cluster cannot do this now; `ashlar status` shows why")
	}
	return q.gateway.selfCheck.findFault(ctx, status, q.gateway.probeNode)
}

// statusProber lets health checks share one request to the cluster. They bypass admission control, so their number has no
// bound.
type statusProber struct {
	mu      sync.Mutex
	running *statusProbe
	// slowStatus is the result of the last probe, if that was slow and has succeeded. slowAt is when it arrived.
	slowStatus *pb.ClusterStatus
	slowAt     time.Time
}

// askFunc is Client.Ask.
type askFunc func(ctx context.Context, path string, req, ans rpc.Message) error

// statusProbe is one request for the status of the cluster. The other fields are set before done is closed.
type statusProbe struct {
	done   chan struct{}
	status *pb.ClusterStatus
	err    error
}

// awaitStatus returns the status of the cluster, or fails when ctx is done. Far from the leader, no response comes
// in time, so the previous one counts.
func (p *statusProber) awaitStatus(ctx context.Context, ask askFunc, check *selfCheck) (*pb.ClusterStatus, error) {
	shared := p.join(ask, check)
	select {
	case <-shared.done:
		if shared.err != nil {
			return nil, protocol.Errorf(protocol.Unavailable, "the status of the cluster is unknown: %w", shared.err)
		}
		return shared.status, nil
	case <-ctx.Done():
		if status := p.recallSlowStatus(); status != nil {
			return status, nil
		}
		return nil, protocol.Errorf(protocol.Unavailable,
			"the metaservers have not responded within %s; `ashlar status` shows which of them run", healthTimeout)
	}
}

func (p *statusProber) recallSlowStatus() *pb.ClusterStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.slowAt) >= passMemory {
		return nil
	}
	return p.slowStatus
}

// join returns the running probe, or starts one.
func (p *statusProber) join(ask askFunc, check *selfCheck) *statusProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil {
		return p.running
	}
	started := &statusProbe{done: make(chan struct{}), status: &pb.ClusterStatus{}}
	p.running = started
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		q := &pb.ClusterStatusRequest{}
		if check.needsPadding(&check.paddedStatus) {
			// A small request would also pass a link that loses large packets.
			q.Padding = make([]byte, mtuprobe.Size)
		}
		began := time.Now()
		started.err = ask(ctx, protocol.PathClusterStatus, q, started.status)
		if started.err != nil {
			check.paddedStatus.Store(nil)
		} else if q.Padding != nil {
			check.paddedStatus.Store(new(time.Now()))
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running, p.slowStatus = nil, nil
		if started.err == nil && time.Since(began) >= slowProbe {
			p.slowStatus, p.slowAt = started.status, time.Now()
		}
		close(started.done)
	}()
	return started
}
