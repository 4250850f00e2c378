package diagnosis

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// LeaderWait is how long a diagnosis waits for a leader. An election takes less time.
	LeaderWait = 5 * time.Second
	// staleDelay spares a healthy cluster the stale read.
	staleDelay = 2 * time.Second
	// roundTripsOfReading is how many round trips a reading may take, with those between the metaservers.
	roundTripsOfReading = 20
)

// Reading is what the metaservers have said. Status, IsCurrent, Transfers and Paths are as in Facts.
type Reading[T any] struct {
	Status    *pb.ClusterStatus
	IsCurrent bool
	Transfers map[uint32]string
	Paths     map[string]pathcheck.Path
	Value     T
	// Err is set if no metaserver has responded.
	Err error
}

// ReadCluster reads the status and calls read: at the leader, or else at any metaserver. It takes at most seven
// seconds, and more if the metaservers are far away. The leader counts only if it can exchange large packets with this machine.
func ReadCluster[T any](ctx context.Context, c *client.Client, read func(context.Context, *client.Client, bool) (T, error)) Reading[T] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := func(stale bool, opts ...client.Option) (r Reading[T]) {
		asking, cancel := pathcheck.WithTimeout(ctx, LeaderWait, roundTripsOfReading, c.Metaservers()...)
		defer cancel()
		r.Status, r.Err = c.Status(asking, opts...)
		if r.Err == nil && !stale && mtuprobe.WantsPadding(ctx) {
			r.Err = c.Ask(asking, protocol.PathClusterStatus, &pb.ClusterStatusRequest{Padding: make([]byte, mtuprobe.Size)}, new(pb.ClusterStatus))
		}
		if r.Err == nil {
			r.Value, r.Err = read(asking, c, stale)
		}
		if r.Err != nil && asking.Err() != nil && ctx.Err() == nil {
			r.Err = protocol.Errorf(protocol.Unavailable, "no metaserver has responded within %s: %s", LeaderWait, protocol.AsError(r.Err).Detail)
		}
		r.IsCurrent = !stale && r.Err == nil
		return r
	}
	delay, endDelay := context.WithCancel(ctx)
	defer endDelay()
	second := make(chan Reading[T], 1)
	go func() {
		sleep.For(delay, staleDelay)
		if err := ctx.Err(); err != nil { // A request that is begun and cancelled would have its path checked.
			second <- Reading[T]{Err: protocol.Errorf(protocol.Canceled, "reading the status of the cluster: %w", err)}
			return
		}
		r := ask(true, client.WithLevel(client.Stale))
		if leader := (Facts{Status: r.Status}).findLeader(); leader != nil {
			address := leader.GetClientAddress()
			r.Paths = map[string]pathcheck.Path{address: pathcheck.Check(ctx, address)}
		}
		second <- r
	}()
	first := ask(false)
	if first.Err == nil {
		cancel()
		<-second
		return first
	}
	endDelay()
	return <-second
}
