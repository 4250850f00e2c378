package blockserver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func searchAmong(addrs []string, ask func(context.Context, string) (string, error)) search[string] {
	return search[string]{addrs: addrs, limit: registerTimeout, ask: ask, isFinal: isFinalRefusal, prefer: preferRefusal}
}

// TestSearchOutlivesAHangingLeader: the leader hangs, and the others name it until they have
// elected the next one. The request succeeds right after the election.
func TestSearchOutlivesAHangingLeader(t *testing.T) {
	const election = 3 * time.Second
	for _, addrs := range [][]string{{"old", "follower", "new"}, {"follower", "new", "old"}, {"follower"}} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			var atOld atomic.Int32
			got, err := searchAmong(addrs, func(ctx context.Context, addr string) (string, error) {
				switch {
				case addr == "old":
					atOld.Add(1)
					<-ctx.Done()
					return "", protocol.Errorf(protocol.UnknownOutcome, "no answer")
				case time.Since(begun) < election:
					return "", &protocol.Error{Kind: protocol.NotLeader, Leader: "old"}
				case addr == "follower":
					return "", &protocol.Error{Kind: protocol.NotLeader, Leader: "new"}
				}
				return addr, nil
			}).run(t.Context())
			if took := time.Since(begun); got != "new" || took > election+secondAsk || atOld.Load() != 1 {
				t.Errorf("%v: after %v and %d requests to the old leader: %q, %v", addrs, took, atOld.Load(), got, err)
			}
		})
	}
}

func TestSearchWaitsForADistantLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var atOthers atomic.Int32
		s := searchAmong([]string{"leader", "a", "b"}, func(ctx context.Context, addr string) (string, error) {
			time.Sleep(4 * secondAsk)
			if ctx.Err() != nil {
				t.Errorf("the request to %s was cancelled", addr)
			}
			if addr == "leader" {
				return addr, nil
			}
			atOthers.Add(1)
			return "", &protocol.Error{Kind: protocol.NotLeader, Leader: "leader"}
		})
		s.latency = new(atomic.Int64)
		for i := range 3 {
			got, err := s.run(t.Context())
			time.Sleep(time.Minute)
			if others := atOthers.Swap(0); got != "leader" || i > 0 && others > 0 {
				t.Errorf("search %d has asked %d others, and returns %q, %v", i, others, got, err)
			}
		}
	})
}

// TestSearchEnds: if all metaservers hang, the search gives up.
func TestSearchEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		_, err := searchAmong([]string{"a", "b", "c"}, func(ctx context.Context, _ string) (string, error) {
			<-ctx.Done()
			return "", protocol.Errorf(protocol.UnknownOutcome, "no answer")
		}).run(t.Context())
		if took := time.Since(begun); protocol.KindOf(err) != protocol.UnknownOutcome || took > registerTimeout+time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// serveVersion starts a metaserver that serves only requests for its version.
func serveVersion(t *testing.T, cluster protocol.ID, counter func() uint64) string {
	server, ln := rpc.NewServer(rpc.ServerConfig{Cluster: func() protocol.ID { return cluster }}), listen(t)
	rpc.Handle(server, protocol.PathPrepare, func(context.Context, *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
		return &pb.PrepareAnswer{Version: &pb.Version{Generation: 1, Counter: counter()}}, nil
	})
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	t.Cleanup(func() {
		_ = server.Shutdown(context.Background())
		<-done
	})
	return ln.Addr().String()
}

// TestVersionBesideAHangingLeader: the leader gave out a version and hangs. A follower applies
// that version only after the election. The node learns it there, and so does a request that
// waits behind one with a version that never comes.
func TestVersionBesideAHangingLeader(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	n := startNode(t, configFor(t, r.addr))
	n.waitReady()
	hanging := listen(t)
	defer hanging.Close()
	var asked atomic.Uint64
	follower := serveVersion(t, r.cluster, func() uint64 { return 100 + asked.Add(1) })
	known := *n.known.Load()
	known.Client = []string{hanging.Addr().String(), follower}
	n.known.Store(&known)

	if err := n.checkVersion(t.Context(), protocol.Version{Generation: 1, Counter: 103}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	invented := make(chan error, 1)
	go func() { invented <- n.checkVersion(ctx, protocol.Version{Generation: 1, Counter: latest}) }()
	wait.Until(t, "the node asks for the invented version", func() bool { return len(n.asking) > 0 })
	if err := n.checkVersion(t.Context(), protocol.Version{Generation: 1, Counter: 103 + asked.Load()}); err != nil || len(invented) > 0 {
		t.Errorf("behind an invented version: %v; it waited for the end of that request: %v", err, len(invented) > 0)
	}
	cancel()
	if err := <-invented; err == nil {
		t.Error("an invented version is accepted")
	}
}

// TestVersionsComeFromTheNearMetaserver: the first one is far away, but not so slow that the node would ask a second.
func TestVersionsComeFromTheNearMetaserver(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	n := startNode(t, configFor(t, r.addr))
	n.waitReady()
	var version atomic.Uint64
	version.Store(100)
	far := serveVersion(t, r.cluster, func() uint64 {
		select { // the latency of the link
		case <-time.After(2 * pathcheck.FarResponse):
		case <-t.Context().Done():
		}
		return version.Load()
	})
	near := serveVersion(t, r.cluster, version.Load)
	known := *n.known.Load()
	known.Client = []string{far, near}
	n.known.Store(&known)
	wait.Until(t, "the node prefers the near metaserver", func() bool {
		if err := n.checkVersion(t.Context(), protocol.Version{Generation: 1, Counter: version.Add(1)}); err != nil {
			t.Fatal(err)
		}
		return n.best.Load() == 1
	})
}
