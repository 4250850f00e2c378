package orders_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/internal/yield"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestCopiesYieldAndDeletesDoNot: a batch has 20 copies and then 20 deletes, and other work never gives its turn back.
func TestCopiesYieldAndDeletesDoNot(t *testing.T) {
	for _, c := range []struct {
		name             string
		isBusy, mayYield bool
		took             time.Duration
		copies           int
	}{
		{"quiet", false, true, 0, 20},
		{"at risk", true, false, 0, 20},
		{"busy", true, true, yield.MaxWait, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, users := newBed(t), yield.NewGate(1)
			w := orders.New(orders.Config{Store: b.store, Users: users, Logger: slog.New(slog.DiscardHandler)})
			q := b.putAndOrderDeletes(40)
			q.MayYield, q.SliceMs = c.mayYield, 500
			for _, o := range q.Orders[:20] {
				o.Kind = pb.OrderKind_ORDER_KIND_COPY
			}
			if c.isBusy {
				for range yield.BusyRequests {
					users.NoteRequest()
				}
				users.Enter(t.Context())
			}
			begun := time.Now()
			answer, err := w.CarryOut(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			outcomes := map[pb.Outcome]int{}
			for _, a := range answer.GetAnswers() {
				outcomes[a.GetOutcome()]++
			}
			if took := time.Since(begun); took != c.took || outcomes[pb.Outcome_OUTCOME_HELD] != c.copies || outcomes[pb.Outcome_OUTCOME_NONE_BELOW] != 20 {
				t.Errorf("%s: %v after %v; want %d copies and all deletes after %v", c.name, outcomes, took, c.copies, c.took)
			}
		})
	}
}
