package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/health/lastcopies"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFindingsWaitForTheLastCopyOfABusyHardDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 2 * time.Second
		begun := time.Now()
		list := func(context.Context, *pb.WorkListRequest) (*pb.WorkListAnswer, error) {
			if time.Since(begun) >= write {
				return &pb.WorkListAnswer{}, nil
			}
			return &pb.WorkListAnswer{Rows: []*pb.WorkRow{{Hash: []byte("block")}}}, nil
		}
		hasArrived, err := new(lastcopies.Waiter).Await(t.Context(), &pb.ClusterStatus{AtRiskIsListed: true}, list, lastCopiesTimeout)
		if err != nil || !hasArrived {
			t.Errorf("a copy that takes %v counts as missing: %v", write, err)
		}
	})
}
