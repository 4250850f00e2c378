package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyAPassingNeedDelaysAStop(t *testing.T) {
	outcome := func(data pb.LossOutcome_Data, keepsRunning bool) *pb.Survival {
		return &pb.Survival{Machines: []*pb.LossOutcome{
			{Name: "other", Data: pb.LossOutcome_KEPT, KeepsRunning: !keepsRunning}, {Name: "here", Data: data, KeepsRunning: keepsRunning},
		}}
	}
	survives, fails, loses := outcome(pb.LossOutcome_KEPT, true), outcome(pb.LossOutcome_KEPT, false), outcome(pb.LossOutcome_LOST, false)
	for _, normally := range []*pb.Survival{survives, fails, loses, nil} {
		for _, now := range []*pb.Survival{survives, fails, loses, nil} {
			if got := isNeededOnlyNow(normally, now, "here"); got != (normally == survives && now == fails) {
				t.Errorf("normally %v, and now %v: %v", normally, now, got)
			}
		}
	}
}
