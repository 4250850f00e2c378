package meta

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Time alone cannot tell a frozen server from a slow one. But the difference matters: a change that is given up may
// still run, so a refusal of its retry leaves the outcome unknown. So an attempt that takes long stays open while the
// client asks all metaservers for their status. It is given up early only if they show that failover can help.

const (
	// checkAfter is how long an attempt runs before the first check. It is above protocol.MaxFeedWaitMs.
	checkAfter = 1500 * time.Millisecond
	// checkSilentAfter replaces it for a server that has let an attempt time out.
	checkSilentAfter = 100 * time.Millisecond
	// checkTime is how long one check takes, unless the link needs more.
	checkTime = 500 * time.Millisecond
)

// check is one round of status requests. All attempts that wait at that time share it.
type check struct {
	took time.Duration
	// done is closed when the maps are complete.
	done chan struct{}
	// responded has the endpoints that have responded, even with an error. leaders has the addresses that they name as the leader.
	responded, leaders map[string]bool
}

// canFailOver reports whether the leader has responded, or the servers that respond have lost it. Otherwise they
// would only send the client back to it. Its address is not compared with that of the attempt, which may be an alias.
func (c *check) canFailOver() bool {
	for leader := range c.leaders {
		if c.responded[leader] {
			return true
		}
	}
	return len(c.responded) > 0 && len(c.leaders) == 0
}

// attempt is callOnce with a watch on the server.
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
	err := g.callOnce(watched, g.longestAttempt, addr, path, req, ans)
	if mayHaveRun(err) && watched.Err() != nil && ctx.Err() == nil {
		g.markSilent(addr)
		e := protocol.AsError(err)
		return &protocol.Error{Kind: e.Kind, Detail: addr + " does not respond", RequestID: e.RequestID, Err: context.DeadlineExceeded}
	}
	return err
}

// watchServer returns when an attempt at addr should be given up, or ctx is done. The server has been silent for some
// time already. Silence is counted in checks and not by the clock, so a stall of this machine counts only once.
func (g *Group) watchServer(ctx context.Context, addr string, silence time.Duration) {
	for ctx.Err() == nil && silence < g.cfg.AttemptTimeout {
		switch c := g.awaitCheck(); {
		case c.responded[addr]:
			silence = 0
		case c.canFailOver():
			return
		default:
			silence += c.took
		}
	}
}

// awaitCheck returns the result of the running check, or runs one.
func (g *Group) awaitCheck() *check {
	took := max(checkTime, g.timeForLink())
	g.mu.Lock()
	if running := g.check; running != nil {
		g.mu.Unlock()
		<-running.done
		return running
	}
	c := &check{took: took, done: make(chan struct{}), responded: map[string]bool{}, leaders: map[string]bool{}}
	g.check = c
	g.mu.Unlock()
	g.runCheck(c)
	g.mu.Lock()
	g.check = nil
	g.mu.Unlock()
	close(c.done)
	return c
}

// runCheck takes c.took even if all respond at once, which limits the rate of checks. After Close it takes no time, and
// nobody responds.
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
			c.responded[addr] = true
			for _, m := range status.GetMembers() {
				if m.GetLeader() {
					c.leaders[m.GetClientAddress()] = true
					g.AddEndpoints([]string{m.GetClientAddress()})
				}
			}
		})
	}
	sleep.For(g.life, c.took)
	asking.Wait()
}

// askStatus returns what one server knows, without a request to the leader.
func (g *Group) askStatus(ctx context.Context, addr string, timeout time.Duration) (*pb.ClusterStatus, error) {
	status := &pb.ClusterStatus{}
	err := target{addr, protocol.PathClusterStatus, timeout}.callAlone(ctx, g.cfg.Caller, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_STALE}, status)
	return status, err
}
