package dispatch_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestDeletesShareAnUnreferenceCommand: after one command, the next waits a second, unless that would hold somebody up.
func TestDeletesShareAnUnreferenceCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		var full atomic.Bool
		d := dispatch.New(dispatch.Config{
			Log: b, Registry: prometheus.NewRegistry(),
			Ping: func(context.Context, string) (*pb.BlockserverStatus, error) {
				return &pb.BlockserverStatus{Disks: []*pb.DiskStatus{{Full: full.Load()}}}, nil
			},
		})
		defer b.runDispatcher(d, 1)()
		next := 0
		deleteAndWant := func(objects int, left uint64) {
			t.Helper()
			for range objects {
				next++
				b.commitObject(fmt.Sprint(next), 1, 2, 3)
				b.deleteObject(fmt.Sprint(next))
				d.WakeLoops()
				synctest.Wait()
			}
			if got := b.counters().GetUnreferenceLeft(); got != left {
				t.Fatalf("%d references are left, not %d", got, left)
			}
		}
		deleteAndWant(1, 0)
		deleteAndWant(10, 10)
		time.Sleep(time.Second)
		synctest.Wait()
		deleteAndWant(0, 0)

		deleteAndWant(127, 127)
		deleteAndWant(1, 0)

		deleteAndWant(3, 3)
		begun := time.Now()
		if err := d.AwaitUnreference(t.Context()); err != nil || time.Since(begun) > 100*time.Millisecond {
			t.Fatalf("%v after %v", err, time.Since(begun))
		}
		deleteAndWant(0, 0)

		full.Store(true)
		time.Sleep(dispatch.DefaultPingEvery)
		deleteAndWant(3, 0)
	})
}
