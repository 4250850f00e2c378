package dispatch_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// namesBed has nodes that can list names. Those of a plain bed are like the nodes of cf7ade5e.
type namesBed struct {
	*bed
	d *dispatch.Dispatcher
	// scrubs makes the scrubs report their first files.
	scrubs, fails, busy atomic.Bool
	// pageTime is what a page of names takes, and spent the sum of that on node 1.
	pageTime, spent, headers atomic.Int64
}

func startNamesBed(t *testing.T, blocks int) *namesBed {
	b := &namesBed{bed: newBed(t, 3)}
	for i := range blocks {
		b.commitObject(fmt.Sprint(i), 1, 2, 3)
	}
	timing := quickTiming
	timing.RoundTick, timing.UnreferenceTick, timing.WalkRest = time.Second, time.Second, 2*time.Second
	b.d = dispatch.New(dispatch.Config{
		Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Timing: timing,
		Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
	})
	b.runDispatcher(b.d, 1)
	return b
}

func (b *namesBed) QueryInventory(_ context.Context, addr string, q *pb.InventoryRequest) (*pb.InventoryPage, error) {
	if b.fails.Load() {
		return nil, protocol.Errorf(protocol.Disk, "a folder cannot be read")
	}
	page := b.listFiles(addr, q)
	page.Busy = b.busy.Load()
	switch n := b.nodeAt(addr); q.Kind {
	case pb.InventoryRequest_NAMES:
		for _, item := range page.Items {
			item.State, item.Version = "listed", nil
		}
		if time.Sleep(time.Duration(b.pageTime.Load())); n.id == 1 {
			b.spent.Add(b.pageTime.Load())
		}
		return page, nil
	case pb.InventoryRequest_CHOSEN:
		// The time for the page ends after one header.
		page.Items, page.Next = nil, q.Hashes[:protocol.HashSize]
		n.withLock(func() {
			if v, found := n.files[protocol.Hash(page.Next)]; found {
				page.Items = []*pb.InventoryItem{{Hash: page.Next, Version: state.VersionToPB(v), State: "good"}}
			}
		})
	case pb.InventoryRequest_SCRUBBED:
		if !b.scrubs.Load() {
			page.Items = nil
		}
	}
	b.headers.Add(int64(len(page.Items)))
	return page, nil
}

func TestRoutineInventoryReadsTheHeadersOfStrays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startNamesBed(t, 10)
		if time.Sleep(10 * time.Second); b.headers.Load() != 0 {
			t.Errorf("%d headers were read on healthy nodes", b.headers.Load())
		}
		for i := range 10 {
			b.nodes[0].addFile(protocol.HashOf(fmt.Append(nil, "stray", i)), b.version())
		}
		wait.Until(t, "the strays are deleted", func() bool { return b.nodes[0].countFiles() == 10 })
	})
}

func TestScrubFindsALowerVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startNamesBed(t, 1)
		n, h, old := b.nodes[0], protocol.HashOf([]byte("0")), protocol.Version{Generation: 1, Counter: 1}
		n.withLock(func() { n.files[h] = old })
		b.scrubs.Store(true)
		wait.Until(t, "the file is touched", func() (raised bool) {
			n.withLock(func() { raised = old.Less(n.files[h]) })
			return raised
		})
	})
}

func TestInventoryLeavesADiskToItsUsers(t *testing.T) {
	tier.Need(t, tier.CI)
	// A quiet node rests after its walk, and a busy one also within it.
	for busy, during := range map[bool]time.Duration{false: 4 * time.Minute, true: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			b := startNamesBed(t, 90)
			b.busy.Store(busy)
			b.pageTime.Store(int64(time.Second / 2))
			time.Sleep(during)
			if spent := time.Duration(b.spent.Load()); spent == 0 || spent > during/15 {
				t.Errorf("busy %v: it has taken %v of %v", busy, spent, during)
			}
		})
	}
}

func TestFailingInventoryIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startNamesBed(t, 1)
		for _, fails := range []bool{true, false} {
			b.fails.Store(fails)
			wait.Until(t, "the description of the node follows", func() bool {
				n, seen := &pb.BlockNode{}, b.d.Observed(1)
				seen.Describe(n)
				return n.InventoryUnixMs != 0 && fails == (n.InventoryProblem != "")
			})
		}
	})
}
