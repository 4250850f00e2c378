package blocks

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// prepareResponse is a response with this redundancy, quorum and version.
func prepareResponse(redundancy, quorum uint32, counter uint64) *pb.PrepareAnswer {
	return &pb.PrepareAnswer{Redundancy: redundancy, Quorum: quorum, Version: &pb.Version{Generation: 1, Counter: counter}}
}

// TestStoreByNeed: a block goes to as many nodes as its need says, and Store waits for
// the quorum of the need.
func TestStoreByNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 5)
		for i, c := range []struct {
			need         Need
			least, nodes int
		}{
			{Need{}, 2, 3},
			{Need{Redundancy: 1, Quorum: 1}, 1, 1},
			{Need{Redundancy: 5, Quorum: 2}, 2, 5},
			{Need{Redundancy: 1}, 2, 2},
			{Need{Redundancy: 9, Quorum: 5}, 5, 5},
		} {
			p, _ := w.newEncodedBlock([]byte{byte(i)})
			claims, err := w.fleet.Store(t.Context(), p, testVersion, c.need, nil)
			if err != nil || len(claims) < c.least {
				t.Errorf("%+v: %v, %v", c.need, nodesOf(claims), err)
			}
			w.waitForStragglers()
			kept := 0
			for _, n := range w.nodes {
				n.mu.Lock()
				if n.kept[string(p.Hash[:])] != nil {
					kept++
				}
				n.mu.Unlock()
			}
			if kept != c.nodes {
				t.Errorf("%+v: on %d nodes, want %d", c.need, kept, c.nodes)
			}
			p.Release()
		}
	})
}

// TestNeed: the need of a bucket is requested once, updated by every newer response,
// requested again after ForgetNeed, and zero if no server responds.
func TestNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.wants = map[string]*pb.PrepareAnswer{"one": prepareResponse(1, 1, 5), "five": prepareResponse(5, 2, 5)}
		need := func(bucket string, want Need, asked int) {
			t.Helper()
			if got := w.fleet.Need(t.Context(), bucket); got != want || len(w.prepared) != asked {
				t.Fatalf("%s needs %+v after %d requests, want %+v after %d", bucket, got, len(w.prepared), want, asked)
			}
		}
		need("one", Need{Redundancy: 1, Quorum: 1}, 1)
		need("one", Need{Redundancy: 1, Quorum: 1}, 1)
		need("five", Need{Redundancy: 5, Quorum: 2}, 2)
		need("", Need{}, 2)
		w.wants["one"] = prepareResponse(3, 2, 4)
		w.fleet.IsLive(t.Context(), "one", protocol.HashOf(nil))
		need("one", Need{Redundancy: 1, Quorum: 1}, 3)
		w.wants["one"] = prepareResponse(3, 2, 6)
		w.fleet.IsLive(t.Context(), "one", protocol.HashOf(nil))
		need("one", Need{Redundancy: 3, Quorum: 2}, 4)
		w.wants["one"] = prepareResponse(2, 2, 6)
		w.fleet.ForgetNeed("one")
		need("one", Need{Redundancy: 2, Quorum: 2}, 5)
		w.wants["one"] = &pb.PrepareAnswer{}
		w.fleet.ForgetNeed("one")
		need("one", Need{}, 6)
		w.failing = true
		w.fleet.ForgetNeed("one")
		need("one", Need{}, 7)
		claims := []protocol.Claim{{Node: 1}, {Node: 2}}
		if isQuorum, err := w.fleet.QuorumTest(t.Context(), Need{}); err != nil || isQuorum(claims[:1]) || !isQuorum(claims) {
			t.Errorf("the cluster's quorum is not two: %v", err)
		}
		if isQuorum, err := w.fleet.QuorumTest(t.Context(), Need{Redundancy: 1, Quorum: 1}); err != nil || !isQuorum(claims[:1]) {
			t.Errorf("the bucket's quorum is not one: %v", err)
		}
	})
}

// TestCutOutlastsForgetNeed: a put forgets the need when its claims are refused. Other puts must not get fixed blocks then.
func TestCutOutlastsForgetNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, response := newWorld(t, 3), prepareResponse(3, 2, 5)
		response.BlockSize, response.CutByContent = 1<<18, true
		w.wants = map[string]*pb.PrepareAnswer{"dumps": response}
		w.fleet.Need(t.Context(), "dumps")
		w.fleet.ForgetNeed("dumps")
		if size, byContent := w.fleet.Cut("dumps"); size != 1<<18 || !byContent {
			t.Errorf("before the next response, the size is %d, and by content is %v", size, byContent)
		}
		w.wants["dumps"] = prepareResponse(3, 2, 6)
		w.fleet.Need(t.Context(), "dumps")
		if size, byContent := w.fleet.Cut("dumps"); size != 0 || byContent {
			t.Errorf("after it, the size is %d, and by content is %v", size, byContent)
		}
	})
}

// TestNeedsAreBounded: at most MaxNeeds buckets are remembered.
func TestNeedsAreBounded(t *testing.T) {
	var k needs
	for i := range 2 * MaxNeeds {
		bucket := fmt.Sprint("bucket-", i)
		k.noteResponse(bucket, prepareResponse(1, 1, 1))
		if n, ok := k.get(bucket); !ok || n != (Need{Redundancy: 1, Quorum: 1}) || len(k.known) != min(i+1, MaxNeeds) {
			t.Fatalf("bucket %d: %+v, %v, %d buckets", i, n, ok, len(k.known))
		}
	}
	k.noteResponse("bucket", prepareResponse(1<<31, 1<<31, 1))
	if n, _ := k.get("bucket"); n != (Need{Redundancy: protocol.MaxRedundancy, Quorum: protocol.MaxRedundancy}) {
		t.Errorf("what is far too much is taken as %+v", n)
	}
}

// TestLivePerBucket: each request is for one bucket, and no bucket waits for another.
func TestLivePerBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.hold = make(chan struct{})
		var wg sync.WaitGroup
		for i := range 40 {
			wg.Go(func() { w.fleet.IsLive(t.Context(), fmt.Sprint("bucket-", i%4), protocol.HashOf([]byte{byte(i)})) })
		}
		wait.Until(t, "a request of each bucket is under way", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(w.prepared) == 4
		})
		close(w.hold)
		wg.Wait()
		wait.Until(t, "nobody waits", func() bool {
			asks := w.fleet.asks.(*queries[Prepared])
			asks.mu.Lock()
			defer asks.mu.Unlock()
			return len(asks.waiting) == 0
		})
	})
}
