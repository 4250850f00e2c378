package orders_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestCopiesYieldAndDeletesDoNot: a batch has 20 copies and then some deletes. Other work has the only turn, and never
// gives it back. So each of the four workers begins a copy every second.
func TestCopiesYieldAndDeletesDoNot(t *testing.T) {
	for _, c := range []struct {
		name             string
		isBusy, mayYield bool
		deletes, copies  int
		took             time.Duration
	}{
		{"quiet", false, true, 20, 20, 0},
		{"a last copy", true, false, 20, 20, 0},
		{"busy", true, true, 0, 8, 2 * yield.MaxWait},
		{"busy, and more deletes may wait", true, true, 20, 4, yield.MaxWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, w, q := newYieldingBed(t, c.isBusy, c.deletes)
			q.MayYield = c.mayYield
			begun := time.Now()
			copies, deletes := countDone(t, w, q)
			if took := time.Since(begun); took != c.took || copies != c.copies || deletes != c.deletes {
				t.Errorf("%s: %d copies and %d deletes after %v; want %d and %d after %v", c.name, copies, deletes, took, c.copies, c.deletes, c.took)
			}
		})
	}
}

func TestSlowDeletesStarveNoCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w, q := newYieldingBed(t, true, 1)
		_, goOn := b.pauseNextDelete()
		time.AfterFunc(time.Minute, goOn)
		if copies, deletes := countDone(t, w, q); copies == 0 || deletes != 1 {
			t.Errorf("%d copies and %d deletes", copies, deletes)
		}
	})
}

func newYieldingBed(t *testing.T, isBusy bool, deletes int) (*bed, *orders.Worker, *pb.OrdersRequest) {
	b, users := newBed(t), yield.NewGate(1)
	q := b.putAndOrderDeletes(20 + deletes)
	q.MayYield, q.SliceMs = true, 1500
	for _, o := range q.Orders[:20] {
		o.Kind = pb.OrderKind_ORDER_KIND_COPY
	}
	if isBusy {
		for range yield.BusyRequests {
			users.NoteRequest()
		}
		users.Enter(t.Context())
	}
	return b, orders.New(orders.Config{Store: b.store, Users: users, Logger: slog.New(slog.DiscardHandler)}), q
}

func countDone(t *testing.T, w *orders.Worker, q *pb.OrdersRequest) (copies, deletes int) {
	t.Helper()
	result, err := w.CarryOut(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	outcomes := map[pb.Outcome]int{}
	for _, a := range result.GetAnswers() {
		outcomes[a.GetOutcome()]++
	}
	return outcomes[pb.Outcome_OUTCOME_HELD], outcomes[pb.Outcome_OUTCOME_NONE_BELOW]
}
