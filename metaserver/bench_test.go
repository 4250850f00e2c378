package metaserver_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// measureParallel calls fn b.N times from so many goroutines (lanes) and reports ops/s. It
// repeats calls that failed for a temporary reason, as a client does, and counts them.
func measureParallel(b *testing.B, lanes int, fn func(lane int, i int64) error) {
	b.Helper()
	var next, retries atomic.Int64
	var all sync.WaitGroup
	begun := time.Now()
	b.ResetTimer()
	for lane := range lanes {
		all.Go(func() {
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				err := fn(lane, i)
				for ; isTemporary(err); err = fn(lane, i) {
					retries.Add(1)
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/time.Since(begun).Seconds(), "ops/s")
	b.ReportMetric(float64(retries.Load()), "retries")
}

// realTiming replaces the short timeouts of tests by the defaults, because a busy machine
// must not cause elections.
func realTiming(cfg *metaserver.Config) { cfg.Replica = replica.Config{} }

func BenchmarkCommit(b *testing.B) {
	for _, lanes := range []int{64, 256} {
		b.Run(fmt.Sprint(lanes), func(b *testing.B) {
			g := startGroupInEveryTier(b, 3, realTiming)
			sessions := make([]*session, lanes)
			for i := range sessions {
				sessions[i] = g.openSession()
			}
			content := []byte("sixteen bytes!!!")
			measureParallel(b, lanes, func(lane int, i int64) error {
				req := sessions[lane].inlineCommit(fmt.Sprintf("dir/%012d", i), content)
				return g.client.Call(g.base, g.leader().ClientAddr(), protocol.PathCommit, req, &pb.CommitAnswer{})
			})
		})
	}
}

func BenchmarkLookup(b *testing.B) {
	g := startGroupInEveryTier(b, 3, realTiming)
	s := g.openSession()
	const names = 1000
	for i := range names {
		g.mustCall(protocol.PathCommit, s.inlineCommit(fmt.Sprintf("dir/%d", i), []byte("sixteen bytes!!!")), &pb.CommitAnswer{})
	}
	for _, level := range []pb.Level{pb.Level_LEVEL_LINEARIZABLE, pb.Level_LEVEL_STALE} {
		b.Run(level.String(), func(b *testing.B) {
			measureParallel(b, 64, func(_ int, i int64) error {
				req := &pb.LookupRequest{Bucket: "bucket", Name: fmt.Sprintf("dir/%d", i%names), Level: level}
				return g.client.Call(g.base, g.leader().ClientAddr(), protocol.PathLookup, req, &pb.LookupAnswer{})
			})
		})
	}
}
