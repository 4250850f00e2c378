package s3

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// A survey probes up to surveyMachines machines, and on each up to surveyNodes blockservers until one responds.
	surveyMachines = 7
	surveyNodes    = 2
	// surveyEvery is the shortest time between two surveys of the same blockservers.
	surveyEvery = 2 * time.Second
	// surveyWait is how long a survey may delay health checks, if an earlier one has passed within passMemory. That
	// memory keeps a busy moment from failing all gateways at once.
	surveyWait, passMemory = 150 * time.Millisecond, 12 * time.Second
	// surveyTimeout bounds one probe.
	surveyTimeout = rpc.DialTimeout + time.Second
	// failureMemory is how long a failed survey counts against the network.
	failureMemory = 5 * time.Minute
	// skewMemory is how long a request that was refused for its time counts against the gateway's clock.
	skewMemory = 5 * time.Minute
	// signedMemory is how long after a successful signed request such a refusal is blamed on the client.
	signedMemory = 10 * time.Second
)

// selfCheck finds the faults of this gateway that the cluster's status does not show: a wrong clock, and a network that
// carries no blocks. It sends requests only while health checks arrive.
type selfCheck struct {
	// skewed is when a request was refused for its time; nil if a signed request has succeeded since.
	skewed atomic.Pointer[time.Time]
	// signed is when a signed request last succeeded, exact to a second.
	signed atomic.Pointer[time.Time]
	// passed is when half of the machines of a survey had last responded.
	passed atomic.Pointer[time.Time]
	// busy is when the requests of clients were last more than a trickle, or one has failed, exact to a second.
	busy atomic.Pointer[time.Time]
	// paddedSurvey and paddedStatus are when a padded check of that kind last passed.
	paddedSurvey, paddedStatus atomic.Pointer[time.Time]

	mu    sync.Mutex
	usage prober.Usage
	// newest may still run, and finished does not.
	newest, finished *survey
}

// probeFunc returns by how much the clock of a blockserver is ahead of the gateway's.
type probeFunc func(ctx context.Context, address string) (time.Duration, error)

// survey is one round of probes. The counts are of machines, and are set before done is closed.
type survey struct {
	// machines has the addresses of blockservers by host.
	machines map[string][]string
	began    time.Time
	done     chan struct{}
	// passed is closed when half of the machines have responded. A gateway that reaches only its own machine must fail,
	// and the others must not fail because of that machine.
	passed chan struct{}

	sameTime, otherTime int
}

func (g *Gateway) probeNode(ctx context.Context, address string) (time.Duration, error) {
	theirs, err := g.client.ProbeNode(ctx, address)
	return theirs.Sub(g.cfg.Now()), err
}

// needsPadding reports whether a check is to carry large packets. Only a gateway that is not busy, and whose last padded
// check has passed, sends small ones for a while.
func (c *selfCheck) needsPadding(passed *atomic.Pointer[time.Time]) bool {
	return isWithin(c.busy.Load(), mtuprobe.IdleEvery) || !isWithin(passed.Load(), mtuprobe.IdleEvery)
}

func (c *selfCheck) noteRequest(s *Served) {
	if s.Operation != healthOperation && !isWithin(c.busy.Load(), time.Second) {
		c.countRequest(s)
	}
	switch {
	case s.Code == "RequestTimeTooSkewed" && !isWithin(c.signed.Load(), signedMemory):
		c.skewed.Store(new(time.Now()))
	case s.Code == "" && s.KeyID != "" && !isWithin(c.signed.Load(), time.Second):
		c.signed.Store(new(time.Now()))
		c.skewed.Store(nil)
	}
}

func (c *selfCheck) countRequest(s *Served) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasFailed := s.Status >= http.StatusInternalServerError || s.Cut != ""
	if c.usage.Add(1, time.Second, time.Now()) || hasFailed {
		c.busy.Store(new(time.Now()))
	}
}

func isWithin(t *time.Time, age time.Duration) bool { return t != nil && time.Since(*t) < age }

// findFault returns an error unless this gateway has evidence that it can serve what the cluster can.
func (c *selfCheck) findFault(ctx context.Context, status *pb.ClusterStatus, send probeFunc) error {
	machines := chooseMachines(status)
	if len(machines) == 0 {
		return nil
	}
	newest := c.joinSurvey(machines, send)
	if !isWithin(c.passed.Load(), passMemory) {
		select {
		case <-newest.passed:
		case <-newest.done:
		case <-ctx.Done():
		}
	}
	if !isWithin(c.passed.Load(), passMemory) {
		return c.explainSilence()
	}
	s := c.awaitSurvey(newest)
	if !s.isOf(machines) {
		return nil
	}
	// The clients must disagree too. Otherwise wrong clocks of blockservers would fail all gateways at once.
	if s.otherTime >= max(s.sameTime, 1) && isWithin(c.skewed.Load(), skewMemory) {
		return refuse("ServiceUnavailable",
			"the clock of this gateway differs so much from those of the other machines that it refuses valid signatures; set it, and synchronize it with NTP")
	}
	return nil
}

// explainSilence blames the network only if a recent survey has failed. Otherwise the probes may just be slow.
func (c *selfCheck) explainSilence() error {
	if last := c.lastFinished(); last == nil || last.hasPassed() || time.Since(last.began) > failureMemory {
		return refuse("ServiceUnavailable", "this gateway is still waiting for most blockservers to respond; try again in a few seconds")
	}
	return refuse("ServiceUnavailable",
		"this gateway cannot exchange data with most blockservers, although the leader reaches them; check the firewall, MTU, routes and DNS of its machine")
}

// chooseMachines returns some blockservers that the leader reaches, by host.
func chooseMachines(status *pb.ClusterStatus) map[string][]string {
	machines := map[string][]string{}
	for _, n := range status.GetNodes() {
		host := hostport.Host(n.GetAddress())
		chosen, isKnown := machines[host]
		fits := len(chosen) < surveyNodes && (isKnown || len(machines) < surveyMachines)
		if fits && n.GetReachable() && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			machines[host] = append(chosen, n.GetAddress())
		}
	}
	return machines
}

// awaitSurvey waits a moment for s, and returns the last finished survey, or nil.
func (c *selfCheck) awaitSurvey(s *survey) *survey {
	select {
	case <-s.done:
	case <-time.After(surveyWait - time.Since(s.began)):
	}
	return c.lastFinished()
}

func (c *selfCheck) lastFinished() *survey {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.finished
}

// joinSurvey returns the newest survey, and starts one if that is due.
func (c *selfCheck) joinSurvey(machines map[string][]string, send probeFunc) *survey {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest != c.finished || c.newest.isOf(machines) && time.Since(c.newest.began) < surveyEvery {
		return c.newest
	}
	s := &survey{machines: machines, began: time.Now(), done: make(chan struct{}), passed: make(chan struct{})}
	c.newest = s
	go func() {
		c.runSurvey(s, send)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.finished = s
		close(s.done)
	}()
	return s
}

func (s *survey) isOf(machines map[string][]string) bool {
	return s != nil && maps.EqualFunc(s.machines, machines, slices.Equal)
}

func (s *survey) hasPassed() bool {
	select {
	case <-s.passed:
		return true
	default:
		return false
	}
}

func (c *selfCheck) runSurvey(s *survey, send probeFunc) {
	var mu sync.Mutex
	var probes sync.WaitGroup
	ctx, isPadded := context.Background(), c.needsPadding(&c.paddedSurvey)
	if isPadded {
		c.paddedSurvey.Store(nil)
	} else {
		ctx = mtuprobe.WithoutPadding(ctx)
	}
	for _, addresses := range s.machines {
		probes.Go(func() {
			ahead, err := probeAny(ctx, addresses, send)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if ahead.Abs() > sigv4.MaxSkew {
				s.otherTime++
			} else {
				s.sameTime++
			}
			if s.sameTime+s.otherTime == (len(s.machines)+1)/2 {
				c.passed.Store(new(time.Now()))
				if isPadded {
					c.paddedSurvey.Store(new(time.Now()))
				}
				close(s.passed)
			}
		})
	}
	probes.Wait()
}

func probeAny(ctx context.Context, addresses []string, send probeFunc) (ahead time.Duration, err error) {
	for _, address := range addresses {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		ahead, err = send(ctx, address)
		cancel()
		if err == nil {
			break
		}
	}
	return ahead, err
}
