package diagnosis

import (
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAGatewayComparesItsClockWithMostMetaservers(t *testing.T) {
	for name, c := range map[string]struct {
		minutes []time.Duration
		isWrong bool
	}{
		"all agree":             {minutes: []time.Duration{0, 1, -1}},
		"one metaserver is off": {minutes: []time.Duration{0, 120, 0}},
		"none has responded":    {},
		"all are ahead":         {minutes: []time.Duration{20, 20, 20}, isWrong: true},
		"the only one differs":  {minutes: []time.Duration{-120}, isWrong: true},
	} {
		f := Facts{IsCurrent: true, Status: &pb.ClusterStatus{Members: []*pb.MetaMember{{Leader: true}}}}
		f.Role, f.IsRunning = Gateway, true
		for _, ahead := range c.minutes {
			f.Links = append(f.Links, Link{Machine: "meta", HasClock: true, Ahead: ahead * time.Minute})
		}
		if got := slices.ContainsFunc(Diagnose(f).Causes, advice.ClockWrong.Is); got != c.isWrong {
			t.Errorf("%s: the clock is called wrong: %v", name, got)
		}
	}
}
