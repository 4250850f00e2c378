package state

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LayoutHistory lists the known layouts, newest first. The present one is "current". Blocks
// may still be placed by a layout that is "moving", but not by one that is "retired".
func LayoutHistory(r Reader) (*pb.LayoutHistoryAnswer, error) {
	present, err := LayoutRow(r)
	if err != nil {
		return nil, err
	}
	out := &pb.LayoutHistoryAnswer{Layouts: []*pb.LayoutEvent{layoutEvent(present, "current")}}
	filed, err := keptLayouts(r)
	for i := len(filed) - 1; i >= 0 && err == nil; i-- {
		row := &record.Layout{}
		if _, err = load(r, keyKeptLayout(filed[i]), row); err != nil {
			break
		}
		state := "moving"
		if row.Retired != nil {
			state = "retired"
		}
		out.Layouts = append(out.Layouts, layoutEvent(row, state))
	}
	return out, err
}

func layoutEvent(l *record.Layout, state string) *pb.LayoutEvent {
	reason := l.Reason
	switch l.Cause {
	case LayoutJoined:
		reason = "the cluster was made"
		if l.Node > 0 {
			reason = fmt.Sprintf("node %d came to a cluster without blocks", l.Node)
		}
	case LayoutRemoved:
		reason = fmt.Sprintf("node %d was removed", l.Node)
	case LayoutRedundancy:
		reason = "the redundancy changed"
	case LayoutZone:
		reason = fmt.Sprintf("node %d came to another zone", l.Node)
	}
	return &pb.LayoutEvent{
		LayoutVersion: l.LayoutVersion, AppliedUnixMs: l.AppliedUnixMs, Reason: reason, Changes: l.Changes, State: state,
		Applied: l.Applied, Retired: l.Retired,
	}
}
