package orders

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestASlowParityComputationOutlastsItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTransfers()
		defer all.close()
		o := &pb.Order{Kind: pb.OrderKind_ORDER_KIND_SURVEY}
		tr := all.start(o, func(context.Context) *pb.OrderAnswer {
			time.Sleep(2 * batchPatience)
			return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_SURVEYED}
		})
		tr.movedAt.Store(new(time.Now().Add(batchPatience)))
		result := all.await(t.Context(), tr, task{order: o, end: time.Now().Add(defaultSlice)})
		if !result.Running || result.Outcome == pb.Outcome_OUTCOME_SURVEYED {
			t.Errorf("the result is %v", result)
		}
	})
}
