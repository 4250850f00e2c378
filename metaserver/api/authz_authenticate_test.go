package api

import (
	"context"
	"net"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// ended is a log whose state says that a key ended at version 1.5.
type ended struct{ notebook }

func (*ended) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	row, err := (&record.Cluster{Generation: 1, Counter: 9, KeyEnded: &pb.Version{Generation: 1, Counter: 5}}).MarshalVT()
	if err != nil {
		return nil, err
	}
	m := table.NewMemory()
	err = m.Write([]state.Mutation{{Key: []byte("c"), Value: row}})
	return m.View(), err
}

// TestReadAfterRevocation: a read whose key was checked before some key was revoked has to check it again.
func TestReadAfterRevocation(t *testing.T) {
	a := trusttest.New(t)
	open := func(role trust.Roles) *trust.Source { return trusttest.Open(t, a.Issue(role)) }
	checked := protocol.Version{}
	s := rpc.NewServer(rpc.ServerConfig{Trust: open(trust.Meta), Roles: Roles, FindKey: func(context.Context, rpc.KeyShown) (any, trust.Roles, error) {
		return &keys.Holder{Grants: access.Grants{{Verbs: access.All}}, Checked: checked}, trust.Client, nil
	}})
	New(Config{Log: &ended{}, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry())}).Mount(s)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(ln) }()
	t.Cleanup(func() {
		_ = s.Shutdown(context.Background())
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	c := rpc.NewClient(rpc.ClientConfig{Trust: open(trust.Client), Servers: trust.Meta, Key: access.Key{ID: access.MakeID([10]byte{1})}})
	defer c.Close()
	for counter, want := range map[uint64]protocol.Kind{4: protocol.Busy, 5: 0} {
		checked = protocol.Version{Generation: 1, Counter: counter}
		err := c.Call(t.Context(), ln.Addr().String(), protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: "docs"}, &pb.BucketGetAnswer{})
		if err != nil && protocol.KindOf(err) != want || err == nil && want != 0 {
			t.Errorf("checked at %s: %v", checked, err)
		}
	}
}
