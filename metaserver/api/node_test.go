package api

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestLayoutHasNoReasons: every client gets the layout again and again, and only people need to know why a node is silent.
func TestLayoutHasNoReasons(t *testing.T) {
	a := New(Config{Log: &notebook{}, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry()), Observed: func(protocol.NodeID) dispatch.Sighting {
		return dispatch.Sighting{Known: true, Used: 7, Why: "none of its disks works: /srv/blocks is missing"}
	}})
	n := &pb.BlockNode{Node: 1}
	if a.addObservations([]*pb.BlockNode{n}); n.GetWhySilent() != "" || n.GetUsedBytes() != 7 {
		t.Errorf("clients get %v", n)
	}
}
