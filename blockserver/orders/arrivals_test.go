package orders_test

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestANearlyFullNodeFetchesOnlyWhatItStores(t *testing.T) {
	// Five blocks fit, because work that can wait may use 88 % of the capacity, and a last copy 95 %.
	for canWait, capacity := range map[bool]uint64{true: 104 << 10, false: 88 << 10} {
		b := newBedWithLimits(t, capacity, store.DefaultMarks)
		q, requests := b.orderSmallCopies(20)
		for _, o := range q.Orders {
			o.CanWait = canWait
		}
		ans, err := b.w.CarryOut(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		var held, refused int64
		for _, a := range ans.Answers {
			if a.Outcome == pb.Outcome_OUTCOME_HELD {
				held++
			} else if protocol.Kind(a.Kind) == protocol.Full {
				refused++
			}
		}
		if held != 5 || refused != 15 || requests.Load() != held {
			t.Errorf("the orders can wait (%t): %d blocks were fetched, %d stored and %d refused", canWait, requests.Load(), held, refused)
		}
	}
}
