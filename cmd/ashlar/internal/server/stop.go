package server

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/machine"
	"github.com/ashlar/ashlar/internal/sleep"
)

// An orchestrator may stop a machine although the cluster needs it: Kubernetes restarts a pod while another one is down,
// and evicts one while another gets its copies. So with Config.StopWait, a signalled server keeps serving until the other
// machines pass their check for redundancy. It asks them and not the leader, because only they know their own disks.
//
// A server that finds no obstacle announces that it leaves, and then asks again. So of two servers that try at once, at
// least one sees the announcement of the other, and withdraws its own.

// The values of gateway.StoppingHeader.
const phaseWaiting, phaseLeaving = "waiting", "leaving"

const (
	// neighborTimeout bounds the health check of another machine, and neighborPause is the least time between two rounds.
	neighborTimeout, neighborPause = 5 * time.Second, time.Second
	// aloneTimeout ends the wait if all other machines are down or stopping, because then the whole cluster is being stopped.
	aloneTimeout = 20 * time.Second
)

// neighbor is what another machine has responded to the check for redundancy.
type neighbor struct {
	host, stopPhase         string
	responds, hasRedundancy bool
}

func (n neighbor) keepsRunning() bool { return n.responds && n.stopPhase == "" }

func (s *runningServer) readStopPhase() string {
	phase, _ := s.stopPhase.Load().(string)
	return phase
}

// delayStop returns a context that ends after ctx, as soon as this machine may stop.
func (s *runningServer) delayStop(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.cfg.StopWait <= 0 {
		return context.WithCancel(ctx)
	}
	delayed, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer stop()
		s.stopPhase.Store(phaseWaiting)
		if m := s.opened.Load(); m != nil {
			s.awaitOtherMachines(delayed, m)
		}
	})
	return delayed, stop
}

func (s *runningServer) awaitOtherMachines(ctx context.Context, m *machine.Machine) {
	deadline, lastRunning, logged := time.Now().Add(s.cfg.StopWait), time.Now(), ""
	_, port, _ := net.SplitHostPort(s.s3Address()) // With an invalid address, the server has ended already.
	for {
		others := askNeighbors(ctx, m.ListOtherHosts(), port)
		if slices.ContainsFunc(others, neighbor.keepsRunning) {
			lastRunning = time.Now()
		}
		why := findStopObstacle(others, m.CheckRedundancy(ctx) == nil, func() bool { return m.IsDispensable(ctx) })
		switch {
		case why == "" && s.readStopPhase() != phaseLeaving:
			s.stopPhase.Store(phaseLeaving)
			continue
		case why == "" || time.Since(lastRunning) > aloneTimeout:
			return
		case time.Now().After(deadline):
			s.logger.Error("--stop-wait is over, so this server stops although the cluster may need it", "why", why)
			return
		case why != logged:
			s.logger.Warn("this server delays its stop and keeps serving; `ashlar doctor` says what the other machine needs", "why", why)
			logged = why
		}
		s.stopPhase.Store(phaseWaiting)
		// The random part lets one go first, if two have withdrawn.
		if !sleep.For(ctx, neighborPause+rand.N(neighborPause)) {
			return
		}
	}
}

// findStopObstacle returns why this machine must not stop now, or "". If it lacks its own redundancy too, mayStop decides.
// Otherwise two machines with failed disks could not be restarted to replace them.
func findStopObstacle(others []neighbor, hasRedundancy bool, mayStop func() bool) string {
	for _, n := range others {
		switch {
		case !n.responds:
			return n.host + " does not respond"
		case n.stopPhase == phaseLeaving:
			return n.host + " stops first"
		}
	}
	lacking := slices.IndexFunc(others, func(n neighbor) bool { return !n.hasRedundancy })
	if lacking < 0 {
		return ""
	}
	if !hasRedundancy && mayStop() {
		return ""
	}
	return others[lacking].host + " lacks a disk, its copies or its vote, or cannot serve"
}

func askNeighbors(ctx context.Context, hosts []string, port string) []neighbor {
	ctx, cancel := context.WithTimeout(ctx, neighborTimeout)
	defer cancel()
	others := make([]neighbor, len(hosts))
	var asking sync.WaitGroup
	for i, host := range hosts {
		asking.Go(func() { others[i] = askNeighbor(ctx, host, port) })
	}
	asking.Wait()
	return others
}

func askNeighbor(ctx context.Context, host, port string) neighbor {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, port)+"/minio/health/ready", nil)
	if err != nil {
		return neighbor{host: host}
	}
	q.Host = "127.0.0.1" // A name below --domain would be taken for a bucket.
	q.Header.Set("X-Ashlar-Check", "redundancy")
	// The default transport would follow HTTP_PROXY.
	r, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(q)
	if err != nil {
		return neighbor{host: host}
	}
	_ = r.Body.Close()
	return neighbor{host: host, responds: true, hasRedundancy: r.StatusCode == http.StatusOK, stopPhase: r.Header.Get(gateway.StoppingHeader)}
}
