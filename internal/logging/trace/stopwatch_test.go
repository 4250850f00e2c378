package trace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestParallelSpansCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var op Trace
		op.Start(t.Context())
		first, second := Begin(&op, Blockservers), Begin(Carry(t.Context(), &op), Blockservers)
		time.Sleep(2 * time.Second)
		first.End()
		time.Sleep(time.Second)
		second.End()
		defer Begin(&op, Metaservers).End()
		time.Sleep(5 * time.Second)
		Begin(t.Context(), Disk).End()
		if got := op.Explain(9 * time.Second).String(); got != "in=[metaservers=5s blockservers=3s other=1s]" {
			t.Error(got)
		}
	})
}
