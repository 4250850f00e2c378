package dispatch_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/yield"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRepairOfALastCopyDoesNotYield: one block has copies on nodes 1 and 2, and node 3 is to get the next.
func TestRepairOfALastCopyDoesNotYield(t *testing.T) {
	for _, c := range []struct {
		name     string
		happen   func(*bed, *silence)
		mayYield bool
	}{
		{"both copies answer", func(*bed, *silence) {}, true},
		{"one is silent", func(_ *bed, s *silence) { s.setSilent(2, true) }, false},
		{"one is lost", func(b *bed, _ *silence) {
			b.nodes[1].withLock(func() { clear(b.nodes[1].files) }) // The inventory finds that.
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t, 3)
			b.commitObject("a", 1, 2)
			for _, n := range b.nodes {
				n.answer = func(o *pb.Order) *pb.OrderAnswer {
					if o.Kind != pb.OrderKind_ORDER_KIND_COPY {
						return nil
					}
					return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
				}
			}
			d, silent := b.newPingingDispatcher()
			b.runDispatcher(d, 1)
			lastOrderYields := func(want bool) func() bool {
				return func() (found bool) {
					n := b.nodes[2]
					n.withLock(func() {
						last := len(n.seen) - 1
						found = last >= 0 && len(n.seen[last].Orders) > 0 && n.seen[last].MayYield == want
					})
					return found
				}
			}
			wait.Until(t, "an order that may yield", lastOrderYields(true))
			c.happen(b, silent)
			time.Sleep(5 * time.Second)
			if !lastOrderYields(c.mayYield)() {
				t.Errorf("%s: want an order with may_yield %v", c.name, c.mayYield)
			}
		})
	}
}

// TestLifecycleYields: a walk takes half of the leader's time, or a quarter while users keep it busy.
func TestLifecycleYields(t *testing.T) {
	const step = 50 * time.Millisecond
	for requests, want := range map[int]time.Duration{0: 2 * step, yield.BusyRequests: 4 * step} {
		synctest.Test(t, func(t *testing.T) {
			b := newExpiryBedWith(newBed(t, 0), step)
			b.fill("bucket", 1001, lifecycle.Rule{Days: 1})
			for range requests {
				b.d.Users().NoteRequest()
			}
			b.runDispatcher(b.d, 1)
			awaitExamined := func(rows float64) time.Time {
				for end := time.Now().Add(time.Minute); b.examined() < rows && time.Now().Before(end); synctest.Wait() {
					time.Sleep(step / 2)
				}
				return time.Now()
			}
			if first := awaitExamined(1000); awaitExamined(1001).Sub(first) != want {
				t.Errorf("after %d requests two steps are %v apart, want %v", requests, time.Since(first), want)
			}
		})
	}
}
