package s3

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

// TestWaitingRequestsLeaveConnectionsForOthers: all requests come from one address, as behind a proxy.
func TestWaitingRequestsLeaveConnectionsForOthers(t *testing.T) {
	defer memlimit.Set(memlimit.Current())
	memlimit.Set(512 << 20)
	for _, waitsFor := range []string{"memory", "a rate limit"} {
		t.Run(waitsFor, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testWaitingCrowd(t, waitsFor) })
		})
	}
}

func testWaitingCrowd(t *testing.T, waitsFor string) {
	const crowd = 500
	queue, full := newMemoryQueue(DefaultMaxMemory), rpc.NewShare("memory", 1)
	limiter := ratelimit.New(ratelimit.Config{
		MaxRequests: 10 * crowd, MaxMemory: 1 << 30,
		Fetch: func(context.Context, *pb.Version) (*pb.RateLimitsAnswer, error) {
			limits := []*pb.RateLimit{{Subject: "key/crowd", RequestsPerSecond: 1}, {Subject: "key/other", RequestsPerSecond: 1}}
			return &pb.RateLimitsAnswer{Limits: limits}, nil
		},
	})
	passLimit := func(ctx context.Context, subject string) error {
		var r ratelimit.Request
		defer r.End()
		r.Begin(ctx, limiter, func() []string { return []string{subject} }, 1)
		return r.Admit()
	}
	conns, server := connlimit.New(10*crowd, 10*crowd), &http.Server{}
	conns.Apply(server, nil)
	serve := func(ctx context.Context, handle func(context.Context) error) error {
		conn, _ := net.Pipe()
		ctx = server.ConnContext(ctx, conn)
		defer server.ConnState(conn, http.StateClosed)
		if err := conns.Admit(connlimit.Of(ctx)); err != nil {
			return err
		}
		return handle(ctx)
	}
	await := func(ctx context.Context) error {
		if waitsFor == "memory" {
			return queue.await(ctx, charge{full, 2, rpc.SenderAt(netip.Addr{}, "crowd")})
		}
		return passLimit(ctx, "key/crowd")
	}

	ctx, leave := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	for range crowd {
		requests.Go(func() { _ = serve(ctx, await) })
		synctest.Wait()
	}
	if waiting, _ := conns.Count(); waiting < 200 {
		t.Errorf("only %d requests wait for %s", waiting, waitsFor)
	}
	if err := serve(ctx, func(ctx context.Context) error { return passLimit(ctx, "key/other") }); err != nil {
		t.Errorf("while many wait for %s, a request that need not wait gets: %v", waitsFor, err)
	}
	leave()
	requests.Wait()
}
