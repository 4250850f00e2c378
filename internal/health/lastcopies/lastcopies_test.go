package lastcopies

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

const timeout = time.Second

// listWrites lists a new block at each call, and the block "old" until it has its copies.
func listWrites(oldLacksFor time.Duration, more bool) List {
	begun, calls := time.Now(), 0
	return func(context.Context, *pb.WorkListRequest) (*pb.WorkListAnswer, error) {
		calls++
		work := &pb.WorkListAnswer{More: more, Rows: []*pb.WorkRow{{Hash: fmt.Append(nil, calls)}}}
		if time.Since(begun) < oldLacksFor {
			work.Rows = append(work.Rows, &pb.WorkRow{Hash: []byte("old")})
		}
		return work, nil
	}
}

func TestAwait(t *testing.T) {
	type result struct {
		isExplained bool
		took        time.Duration
	}
	for name, c := range map[string]struct {
		isListed, more bool
		oldLacksFor    time.Duration
		first, second  result
	}{
		"only writes":             {true, false, 0, result{true, pause}, result{true, pause}},
		"a slow copy":             {true, false, timeout / 2, result{true, timeout / 2}, result{true, pause}},
		"a copy after the limit":  {true, false, timeout + pause/2, result{false, timeout}, result{false, 0}},
		"a missing copy":          {true, false, time.Hour, result{false, timeout}, result{false, 0}},
		"too many blocks":         {true, true, 0, result{}, result{}},
		"the leader doubts nodes": {false, false, 0, result{}, result{}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w Waiter
			status, list := &pb.ClusterStatus{AtRiskIsListed: c.isListed}, listWrites(c.oldLacksFor, c.more)
			for i, want := range []result{c.first, c.second} {
				begun := time.Now()
				isExplained, err := w.Await(t.Context(), status, list, timeout)
				if got := (result{isExplained, time.Since(begun)}); err != nil || got != want {
					t.Errorf("%s, call %d: %+v, %v; want %+v", name, i, got, err, want)
				}
			}
			if isExplained, _ := w.Await(t.Context(), status, listWrites(0, false), timeout); isExplained != c.isListed {
				t.Errorf("%s: %v after the repair", name, isExplained)
			}
		})
	}
}
