package dispatch

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestDiskLoads(t *testing.T) {
	var s Sighting
	for i, step := range []struct {
		disk               *pb.DiskStatus
		operations, meanUs uint64
	}{
		{&pb.DiskStatus{Operations: 100, OperationsUs: 100}, 0, 0},
		{&pb.DiskStatus{Operations: 110, OperationsUs: 5100}, 10, 500},
		{&pb.DiskStatus{Operations: 110, OperationsUs: 5100}, 5, 500},
		{&pb.DiskStatus{Operations: 1, OperationsUs: 1}, 0, 0}, // after a restart
		{&pb.DiskStatus{Operations: 1, OperationsUs: 1, SlowMs: 800}, 0, 800_000},
	} {
		s.samples.add([]*pb.DiskStatus{step.disk}, time.Unix(int64(i), 0))
		if got := append(s.DiskLoads(time.Second), nil)[0]; got.GetOperations() != step.operations || got.GetMeanUs() != step.meanUs {
			t.Errorf("ping %d: %v", i, got)
		}
	}
}
