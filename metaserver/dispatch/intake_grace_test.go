package dispatch_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFullLogEndsGraceOnlyOnASharedDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.putSettings(&record.Settings{GraceMs: 600_000})
		var free atomic.Uint64
		free.Store(1 << 40)
		d := dispatch.New(dispatch.Config{
			Log: b, Nodes: b, Registry: prometheus.NewRegistry(), IsLogFull: func() bool { return true },
			Ping: func(context.Context, string) (*pb.BlockserverStatus, error) {
				return &pb.BlockserverStatus{Disks: []*pb.DiskStatus{{FreeBytes: free.Load()}}}, nil
			},
		})
		b.commitObject("a", 1, 2, 3)
		b.deleteObject("a")
		defer b.runDispatcher(d, 1)()
		time.Sleep(time.Minute)
		if b.counters().GetUnreferencedBlocks() != 1 {
			t.Fatal("the grace period has ended, although all nodes have free space")
		}
		free.Store(500 << 20)
		time.Sleep(time.Minute)
		if b.counters().GetUnreferencedBlocks() != 0 {
			t.Fatal("garbage stays on a nearly full disk")
		}
	})
}
