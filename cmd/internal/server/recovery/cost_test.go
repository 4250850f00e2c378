package recovery

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAMirrorTrustsItsLogOnlyAfterItHasCaughtUp(t *testing.T) {
	const inSync, paused = pb.MirrorState_MIRROR_STATE_IN_SYNC, pb.MirrorState_MIRROR_STATE_ALONE
	for name, c := range map[string]struct {
		state    pb.MirrorState
		rejoined *protocol.Version
		want     bool
	}{
		"it has run all the time":         {inSync, &protocol.Version{Generation: 1, Counter: 2}, false},
		"it has just caught up":           {inSync, &protocol.Version{Generation: 1, Counter: 7}, false},
		"it has heard from no leader":     {inSync, nil, true},
		"the leader died while it lagged": {inSync, &protocol.Version{Generation: 1, Counter: 8}, true},
		"it knows of the pause":           {paused, &protocol.Version{Generation: 1, Counter: 2}, true},
	} {
		status := &pb.ClusterStatus{Version: &pb.Version{Generation: 1, Counter: 7}, Mirror: &pb.MirrorStatus{State: c.state}}
		if got := (Site{Rejoined: c.rejoined}).mayHaveMissedChanges(cost{status: status}); got != c.want {
			t.Errorf("%s: it may have missed changes: %v", name, got)
		}
	}
}
