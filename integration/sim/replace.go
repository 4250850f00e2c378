package sim

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxReplacements bounds the nodes that a run adds.
	maxReplacements = 3
	// roundedSlots is how many slots the rounding of quotas may shift between the other nodes.
	roundedSlots = 8
)

// replaceNode replaces the node id by a new one, in two changes of the layout. A dead node is removed, and a working one
// drained. Faults and the operator's other changes go on meanwhile.
func (w *world) replaceNode(s *server, id uint32) {
	old := w.facts.hostOf(id)
	hasBlocks := w.facts.cluster.Counters.GetLiveBlocks() > 0
	if w.replacing || w.replaced == maxReplacements || !hasBlocks || old == nil || w.facts.members[id-1].State != pb.NodeState_NODE_STATE_UP {
		return
	}
	w.replacing = true
	w.replaced++
	before := w.readLayout()
	if !old.gone && w.chance(0.5) {
		old.vanish()
	}
	retire := func(s *server) {
		if old.gone {
			s.propose(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: id, AcceptLoss: true}}}, nil)
		} else {
			s.changeLayout(&pb.NodeChange{Node: id, Kind: pb.NodeChange_DRAIN})
		}
	}
	addsFirst := w.chance(0.5)
	w.logf("node %d is replaced; the new one is added first: %t", id, addsFirst)
	if !addsFirst {
		retire(s)
	}
	w.addNode()
	w.awaitPlaced(w.nodes[len(w.nodes)-1], func(s *server) {
		if addsFirst {
			retire(s)
		}
		w.after(50*w.shape.pace, func() { w.endReplacement(before) })
	})
}

// awaitPlaced adds n to the layout, and then calls next with the leader. It gives up when the faults stop.
func (w *world) awaitPlaced(n *node, next func(*server)) {
	s, id := w.leader(), uint32(n.id)
	switch {
	case w.calm:
		return
	case s == nil || w.facts.hostOf(id) != n:
	case isJoining(w.facts.members[id-1]):
		w.placeJoining(s)
	default:
		next(s)
		return
	}
	w.after(10*w.shape.pace, func() { w.awaitPlaced(n, next) })
}

// endReplacement counts a replacement that has given its slots only to the new node. Others are no failure, because
// blocks may have moved between the two changes.
func (w *world) endReplacement(before *pb.Layout) {
	w.replacing = false
	after, wanted := w.readLayout(), int(before.GetRedundancy())
	isComparable := after.GetWidth() == before.GetWidth() && after.GetRedundancy() == before.GetRedundancy() && int(after.GetWidth()) > wanted
	if !isComparable || after.GetLayoutVersion() != before.GetLayoutVersion()+2 {
		return
	}
	var toNew, toOthers int
	width, newest := int(after.GetWidth()), slices.Max(before.GetTable())
	for at, node := range after.GetTable() {
		switch begin := at - at%width; {
		case at%width >= wanted || slices.Contains(before.GetTable()[begin:begin+wanted], node):
		case node > newest:
			toNew++
		default:
			toOthers++
		}
	}
	if toNew > 0 && toOthers <= roundedSlots {
		w.cover.Replacements++
	}
}

func (w *world) readLayout() *pb.Layout {
	layout, err := state.Layout(w.log.truth.table)
	if err != nil {
		w.fail("state", "layout: %v", err)
	}
	return layout
}
