package server

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// neighborTimeout bounds the health check of another machine, and neighborPause is the least time between two rounds.
const neighborTimeout, neighborPause = 5 * time.Second, time.Second

func (s *runningServer) readStopPhase() string {
	phase, _ := s.stopPhase.Load().(string)
	return phase
}

func (s *runningServer) isStopping() bool {
	return s.announcement.IsMade() || s.readStopPhase() == phaseLeaving
}

// delayStop returns a context that ends after ctx, as soon as this machine may stop (stop_rule.go).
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
	var answer monitor.StopAnswer
	var unanswered error
	facts := stopFacts{limit: s.cfg.StopWait, askLeader: func() (monitor.StopAnswer, error) {
		answer, unanswered = m.Monitor().AskToStop(ctx)
		return answer, unanswered
	}}
	_, port, _ := net.SplitHostPort(s.s3Address()) // With an invalid address, the server has ended already.
	last, logged := time.Now(), ""
	for {
		others, now := askNeighbors(ctx, m.ListOtherHosts(), port), time.Now()
		facts.observe(others, now.Sub(last))
		last = now
		facts.hasRedundancy, facts.hasAnnounced = m.CheckRedundancy(ctx) == nil, s.readStopPhase() == phaseLeaving
		step, why := facts.decide()
		switch step {
		case announceStop:
			s.stopPhase.Store(phaseLeaving)
			continue
		case stopSafely:
			if unanswered != nil {
				s.logger.Warn("this server stops without the leader's answer, because the other machines pass their checks", "error", unanswered)
			} else if answer.Why != "" {
				s.logger.Warn("this server stops although the cluster needs it, because waiting cannot help", "why", answer.Why)
			}
			return
		case stopWithCluster:
			s.logger.Warn("no other machine keeps running or has returned, so this server stops too", "why", why)
			return
		case stopAtLimit:
			s.logger.Error("--stop-wait is over, so this server stops although the cluster may need it", "why", why)
			return
		}
		if why != logged {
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
	// The timeout of a request would not say whether DNS or the machine is silent.
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
		return neighbor{host: host, isUnresolved: isResolverFailure(err)}
	}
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

// isResolverFailure reports whether DNS has failed to say if a name exists.
func isResolverFailure(err error) bool {
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && !failure.IsNotFound
}
