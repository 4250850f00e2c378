package s3

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyAnIdleHealthyGatewaySendsSmallProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var check selfCheck
		var padded atomic.Int32
		var losesLargePackets atomic.Bool
		send := func(ctx context.Context, _ string) (time.Duration, error) {
			if !mtuprobe.WantsPadding(ctx) {
				return 0, nil
			}
			padded.Add(1)
			if losesLargePackets.Load() {
				return 0, os.ErrDeadlineExceeded
			}
			return 0, nil
		}
		status := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Address: "host:1", Reachable: true}}}
		checkFor := func(total time.Duration) (last error) {
			for end := time.Now().Add(total); time.Now().Before(end); time.Sleep(5 * time.Second) {
				last = check.findFault(t.Context(), status, send)
				check.noteRequest(&Served{Operation: healthOperation})
				check.noteRequest(&Served{Operation: "PutObject", Status: 200})
			}
			return last
		}
		if err := checkFor(3*mtuprobe.IdleEvery - time.Minute); err != nil || padded.Load() != 3 {
			t.Fatalf("a gateway with a trickle of requests has sent %d padded probes: %v", padded.Load(), err)
		}
		losesLargePackets.Store(true)
		for range 10 {
			check.noteRequest(&Served{Operation: "GetObject", Status: 200})
		}
		if checkFor(2*passMemory) == nil {
			t.Error("a gateway with clients has not noticed the fault at once")
		}
		if checkFor(3*mtuprobe.IdleEvery) == nil {
			t.Error("the gateway is ready again, because its clients have left")
		}
		losesLargePackets.Store(false)
		if err := checkFor(time.Second); err != nil {
			t.Error(err)
		}
	})
}
