package client

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// onlyAt is a network in which one address responds. It notes those that were called.
type onlyAt struct {
	addr   string
	called []string
}

func (n *onlyAt) Call(_ context.Context, addr, _ string, _, _ rpc.Message) error {
	if n.called = append(n.called, addr); addr != n.addr {
		return protocol.Errorf(protocol.Unavailable, "nobody is at %s", addr)
	}
	return nil
}

// Each retired metaserver of a machine that is switched off would cost a timeout.
func TestRetiredMetaserversAreTriedLast(t *testing.T) {
	network := &onlyAt{addr: "b:1"}
	group, err := meta.NewGroup(meta.Config{Caller: network, Endpoints: []string{"a:1"}, Pause: func(context.Context, time.Duration) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close(t.Context())
	c := &Client{meta: group}
	for _, list := range [][]string{{"a:1", "a:2", "a:3"}, {"a:1", "b:1", "c:1"}} {
		status := &pb.ClusterStatus{}
		for _, addr := range list {
			status.Members = append(status.Members, &pb.MetaMember{ClientAddress: addr})
		}
		c.learnMembers(status)
	}
	err = group.Read(t.Context(), protocol.PathLayout, &pb.LayoutRequest{}, &pb.Layout{})
	if err != nil || !slices.Equal(network.called, []string{"a:1", "b:1"}) {
		t.Errorf("called %v: %v", network.called, err)
	}
}
