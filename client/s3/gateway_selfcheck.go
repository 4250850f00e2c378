package s3

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/hostport"
	"github.com/ashlar/ashlar/internal/sigv4"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// A survey probes up to surveyMachines machines, and on each up to surveyNodes blockservers until one responds.
	surveyMachines = 7
	surveyNodes    = 2
	// surveyEvery is the shortest time between two surveys of the same blockservers.
	surveyEvery = 2 * time.Second
	// surveyWait is how long a survey may delay health checks. After that, they use the one before.
	surveyWait = 150 * time.Millisecond
	// surveyTimeout bounds one probe. It is long enough to tell a failed dial from a slow response.
	surveyTimeout = rpc.DialTimeout + time.Second
	// skewMemory is how long a request that was refused for its time counts against the gateway's clock.
	skewMemory = 5 * time.Minute
	// signedMemory is how long after a successful signed request such a refusal is blamed on the client.
	signedMemory = 10 * time.Second
)

// selfCheck finds the faults of this gateway that the cluster's status does not show: a wrong clock, and a network that
// leads to no blockserver. It sends requests only while health checks arrive.
type selfCheck struct {
	// skewed is when a request was refused for its time; nil if a signed request has succeeded since.
	skewed atomic.Pointer[time.Time]
	// signed is when a signed request last succeeded, exact to a second.
	signed atomic.Pointer[time.Time]

	mu sync.Mutex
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

	unreachable, sameTime, otherTime int
}

func (g *Gateway) probeNode(ctx context.Context, address string) (time.Duration, error) {
	theirs, err := g.client.ProbeNode(ctx, address)
	return theirs.Sub(g.cfg.Now()), err
}

func (c *selfCheck) noteRequest(s *Served) {
	switch {
	case s.Code == "RequestTimeTooSkewed" && !isWithin(c.signed.Load(), signedMemory):
		c.skewed.Store(new(time.Now()))
	case s.Code == "" && s.KeyID != "" && !isWithin(c.signed.Load(), time.Second):
		c.signed.Store(new(time.Now()))
		c.skewed.Store(nil)
	}
}

func isWithin(t *time.Time, age time.Duration) bool { return t != nil && time.Since(*t) < age }

// findFault returns an error if this gateway cannot serve, although the cluster can.
func (c *selfCheck) findFault(status *pb.ClusterStatus, probe probeFunc) error {
	s := c.awaitSurvey(chooseMachines(status), probe)
	if s == nil {
		return nil
	}
	if s.unreachable > 0 && s.unreachable == len(s.machines) {
		return refuse("ServiceUnavailable",
			"this gateway cannot connect to the blockservers, although the leader can; check the firewall, routes and DNS of its machine")
	}
	// The clients must disagree too. Otherwise wrong clocks of blockservers would fail all gateways at once.
	if s.otherTime >= max(s.sameTime, 1) && isWithin(c.skewed.Load(), skewMemory) {
		return refuse("ServiceUnavailable",
			"the clock of this gateway differs so much from those of the other machines that it refuses valid signatures; set it, and synchronize it with NTP")
	}
	return nil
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

// awaitSurvey starts a survey if one is due. It returns the last finished one, or nil if that was of other machines.
func (c *selfCheck) awaitSurvey(machines map[string][]string, probe probeFunc) *survey {
	s := c.joinSurvey(machines, probe)
	select {
	case <-s.done:
	case <-time.After(surveyWait - time.Since(s.began)):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.finished.isOf(machines) {
		return nil
	}
	return c.finished
}

func (c *selfCheck) joinSurvey(machines map[string][]string, probe probeFunc) *survey {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest != c.finished || c.newest.isOf(machines) && time.Since(c.newest.began) < surveyEvery {
		return c.newest
	}
	s := &survey{machines: machines, began: time.Now(), done: make(chan struct{})}
	c.newest = s
	go func() {
		s.run(probe)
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

func (s *survey) run(probe probeFunc) {
	var mu sync.Mutex
	var probes sync.WaitGroup
	for _, addresses := range s.machines {
		probes.Go(func() {
			ahead, err := probeAny(addresses, probe)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case protocol.KindOf(err) == protocol.Unavailable && !isSlowHandshake(err):
				s.unreachable++
			case err != nil: // it may only be busy
			case ahead.Abs() > sigv4.MaxSkew:
				s.otherTime++
			default:
				s.sameTime++
			}
		})
	}
	probes.Wait()
}

// isSlowHandshake reports whether a blockserver has accepted the connection, and then not responded in time. Under load,
// that happens to all gateways at once.
func isSlowHandshake(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

func probeAny(addresses []string, probe probeFunc) (ahead time.Duration, err error) {
	for _, address := range addresses {
		ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
		ahead, err = probe(ctx, address)
		cancel()
		if err == nil {
			break
		}
	}
	return ahead, err
}
