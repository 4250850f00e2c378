package outage

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// ClusterSide is the Side of every budget for the cluster.
	ClusterSide = "the cluster"
	// clusterPause is short, because the SDK has retried within each attempt.
	clusterPause = 125 * time.Millisecond
	// probeTimeout bounds the health checks of the blockservers.
	probeTimeout = 10 * time.Second
)

// Cluster is the part of the SDK's client that a probe needs.
type Cluster interface {
	Cluster() protocol.ID
	Ask(ctx context.Context, path string, req, ans rpc.Message) error
	ProbeNode(ctx context.Context, address string) (time.Time, error)
}

// ForCluster returns the budget for transfers of content. The cluster is away unless its leader and a blockserver respond.
func ForCluster(c Cluster) Budget {
	return Budget{Side: ClusterSide, Cluster: c.Cluster(), FirstPause: clusterPause, Probe: func(ctx context.Context) error { return probeCluster(ctx, c) }}
}

// Idempotent makes a change in the cluster that may safely be repeated after an unknown outcome.
func Idempotent[T any](ctx context.Context, c Cluster, change func() (T, error)) (result T, err error) {
	err = ForCluster(c).DoWrite(ctx, func() (err error) {
		result, err = change()
		return err
	}, nil)
	return result, err
}

func probeCluster(ctx context.Context, c Cluster) error {
	var layout pb.Layout
	if err := c.Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{}, &layout); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	responded := make(chan bool, len(layout.GetNodes()))
	for _, node := range layout.GetNodes() {
		go func() { responded <- isResponding(ctx, c, node.GetState(), node.GetAddress()) }()
	}
	for range layout.GetNodes() {
		if <-responded {
			return nil
		}
	}
	return protocol.Errorf(protocol.Unavailable, "no blockserver responds")
}

func isResponding(ctx context.Context, c Cluster, state pb.NodeState, address string) bool {
	if state == pb.NodeState_NODE_STATE_REMOVED {
		return false
	}
	_, err := c.ProbeNode(ctx, address)
	return err == nil
}
