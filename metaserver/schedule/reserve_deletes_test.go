package schedule_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestDeletesFreeSpaceOnNearlyFullNodes(t *testing.T) {
	b, texts := codedBed(t, 8, 12)
	for _, i := range []int{0, 1, 4, 5, 8, 9, 10} {
		b.deleteObject(texts[i])
	}
	var stored []*pb.Order
	for range 3 {
		more, _ := b.runNearlyFull()
		stored = append(stored, more...)
		b.elapsed, b.now = b.elapsed+2*codeAfterMs, b.now+2*codeAfterMs
	}
	// Four of the five survivors fill a new stripe, and the last gets copies.
	if n := b.counters(); n.SealedStripes != 1 || n.FormingStripes+n.EndingStripes+n.SpentBlocks != 0 {
		t.Errorf("%v\n%s", n, b.plan(nearlyFull(b.sight())))
	}
	// Nodes would refuse a new file that can wait. A parity computation stores none, and may always outlast its batch.
	if slices.ContainsFunc(stored, func(o *pb.Order) bool {
		if o.Kind == pb.OrderKind_ORDER_KIND_SURVEY {
			return !o.CanWait
		}
		return o.CanWait && (len(o.Sources) > 0 || o.Recipe != nil)
	}) {
		t.Errorf("ordered %v", stored)
	}
}

func TestAStripeWithoutDeletedBlocksEndsOutsideTheReserve(t *testing.T) {
	b, texts := codedBed(t, 8, 4)
	id := b.blockRow(texts[0]).Stripes[0].Stripe
	b.mustApply(&record.Command{Body: &record.Command_EndStripes{EndStripes: &record.StripeList{Stripes: []uint64{id}}}})
	if stored, waiting := b.runNearlyFull(); len(stored) > 0 || waiting&(1<<state.ClassRedundancy|1<<state.ClassMove) == 0 {
		t.Errorf("ordered %v, waiting %b", stored, waiting)
	}
}
