package meta

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A timeout cannot distinguish a frozen server from a slow one. The difference matters: an abandoned mutation may still
// execute, so if its retry is refused, the outcome is unknown. A slow attempt therefore stays open while the client
// polls all metaservers for their status, and is abandoned early only if they show that failover can help.

const (
	// checkAfter is how long an attempt runs before the first health check of the servers. It exceeds the longest wait
	// of a change feed poll (protocol.MaxFeedWaitMs).
	checkAfter = 1500 * time.Millisecond
	// checkSilentAfter is the shorter delay before the first health check, for a server on which an attempt has already
	// timed out.
	checkSilentAfter = 100 * time.Millisecond
	// checkTime is the duration of one health check, unless the network's round-trip time requires more.
	checkTime = 500 * time.Millisecond
)

// check is one health check: a status request to every metaserver. All slow attempts pending at the time share it.
type check struct {
	took time.Duration
	// done is closed when the other fields are complete.
	done chan struct{}
	// ids has the id of each endpoint that has responded. It is empty after an error such as Busy. Servers are
	// compared by id, because one may have several addresses.
	ids map[string]string
	// leader is the id of the server that says it leads, in the highest term.
	leader string
	term   uint64
	// knowsLeader means that some server names a leader, which may not have responded.
	knowsLeader bool
}

// canFailOver reports whether a server other than addr is the leader, or addr is unresponsive and the other servers
// know no leader. Otherwise they would only redirect the client back to addr.
func (c *check) canFailOver(addr string) bool {
	if id, responded := c.ids[addr]; responded {
		return id != "" && c.leader != "" && id != c.leader
	}
	return c.leader != "" || len(c.ids) > 0 && !c.knowsLeader
}

// attempt is callOnce with health checks of the server.
func (g *Group) attempt(ctx context.Context, addr, path string, req, ans rpc.Message) error {
	watched, giveUp := context.WithCancel(ctx)
	defer giveUp()
	wait := checkAfter
	if g.isSilent(addr) {
		wait = checkSilentAfter
	}
	watch := time.AfterFunc(wait, func() {
		g.watchServer(watched, addr, wait)
		giveUp()
	})
	defer watch.Stop()
	err := g.callOnce(watched, target{addr: addr, path: path, timeout: g.longestAttempt}, req, ans)
	if mayHaveRun(err) && watched.Err() != nil && ctx.Err() == nil {
		g.markSilent(addr)
		e := protocol.AsError(err)
		return &protocol.Error{Kind: e.Kind, Detail: addr + " does not respond", RequestID: e.RequestID, Err: context.DeadlineExceeded}
	}
	return err
}

// watchServer returns when an attempt at addr should be abandoned, or ctx is done. silence is how long the server has
// been unresponsive so far. It grows by the nominal duration of each health check, not by elapsed time, so a stall of
// this machine costs only one check.
func (g *Group) watchServer(ctx context.Context, addr string, silence time.Duration) {
	for ctx.Err() == nil && silence < g.cfg.AttemptTimeout {
		c := g.awaitCheck()
		if c.canFailOver(addr) {
			return
		}
		silence += c.took
		if _, responded := c.ids[addr]; responded {
			silence = 0
		}
	}
}

// awaitCheck returns the result of the running health check of the metaservers, or runs a new one.
func (g *Group) awaitCheck() *check {
	took := max(checkTime, g.timeForLink())
	g.mu.Lock()
	if running := g.check; running != nil {
		g.mu.Unlock()
		<-running.done
		return running
	}
	c := &check{took: took, done: make(chan struct{}), ids: map[string]string{}}
	g.check = c
	g.mu.Unlock()
	g.runCheck(c)
	g.mu.Lock()
	g.check = nil
	g.mu.Unlock()
	close(c.done)
	return c
}

// runCheck asks every metaserver for its status. It lasts c.took even if all respond immediately, which limits the rate
// of health checks. After Close it returns at once, with no responses.
func (g *Group) runCheck(c *check) {
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, addr := range g.Endpoints() {
		asking.Go(func() {
			status, err := g.askStatus(g.life, addr, c.took)
			if kind := protocol.KindOf(err); mayHaveRun(err) || kind == protocol.Unavailable || kind == protocol.WrongCluster {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.ids[addr] = status.GetAnsweredBy()
			for _, m := range status.GetMembers() {
				if !m.GetLeader() {
					continue
				}
				c.knowsLeader = true
				g.AddEndpoints([]string{m.GetClientAddress()})
				if m.GetId() == status.GetAnsweredBy() && status.GetTerm() >= c.term {
					c.leader, c.term = m.GetId(), status.GetTerm()
				}
			}
		})
	}
	sleep.For(g.life, c.took)
	asking.Wait()
}

// askStatus returns one metaserver's local view of the cluster status, without involving the leader.
func (g *Group) askStatus(ctx context.Context, addr string, timeout time.Duration) (*pb.ClusterStatus, error) {
	status := &pb.ClusterStatus{}
	err := target{addr: addr, path: protocol.PathClusterStatus, timeout: timeout}.callAlone(ctx, g.cfg.Caller, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_STALE}, status)
	return status, err
}
