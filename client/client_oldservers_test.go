package client_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// serveStatus starts a metaserver that only responds with its status: stale to a stale read, and otherwise current. If
// that is nil, it refuses.
func serveStatus(t *testing.T, stale, current *pb.ClusterStatus) (addr string) {
	t.Helper()
	server := rpc.NewServer(rpc.ServerConfig{Name: "meta", Cluster: func() protocol.ID { return protocol.ID{1} }})
	rpc.Handle(server, protocol.PathClusterStatus, func(_ context.Context, q *pb.ClusterStatusRequest) (*pb.ClusterStatus, error) {
		switch {
		case q.GetLevel() == pb.Level_LEVEL_STALE:
			return stale, nil
		case current == nil:
			return nil, protocol.Errorf(protocol.Unauthorized, "not allowed")
		}
		return current, nil
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), generous)
		defer cancel()
		if err := errors.Join(server.Shutdown(ctx), <-done); err != nil {
			t.Error(err)
		}
	})
	return ln.Addr().String()
}

func TestOpenRefusesOnlyOldServers(t *testing.T) {
	t.Parallel()
	old := &pb.ClusterStatus{AnsweredBy: "m1", FeatureLevel: featurelevel.Floor - 1}
	previous := &pb.ClusterStatus{AnsweredBy: "m1", FeatureLevel: featurelevel.Floor}
	migrating := &pb.ClusterStatus{AnsweredBy: "m1", FeatureLevel: 2, SupportedLevel: featurelevel.Floor + 1}
	for name, c := range map[string]struct {
		stale, current *pb.ClusterStatus
		isRefused      bool
	}{
		"an old release":                      {old, old, true},
		"an old release that says no more":    {old, nil, true},
		"the previous release":                {previous, nil, false},
		"the previous release, while it lags": {old, previous, false},
		"this release, before the migration":  {migrating, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			opened, err := client.Open(t.Context(), client.Config{Endpoints: []string{serveStatus(t, c.stale, c.current)}})
			if err == nil {
				defer opened.Close()
			}
			isClear := protocol.KindOf(err) == protocol.Unsupported && strings.Count(err.Error(), "metaserver m1 runs a release before") == 1
			switch {
			case !c.isRefused && err != nil:
				t.Errorf("the server is refused: %v", err)
			case c.isRefused && !isClear:
				t.Errorf("got %v, want the refusal of an old server", err)
			case c.isRefused && strings.Contains(err.Error(), "Config."):
				t.Errorf("the refusal blames the configuration: %v", err)
			}
		})
	}
}
