package schedule

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// planDeletes orders the block deletes that nodes have not acknowledged yet. Each node has its own work queue, so a
// node that is down delays only its own deletes.
func (p *planner) planDeletes() error {
	return p.scanLanes(state.ClassDelete, p.whyNoDelete, p.orderDelete)
}

// whyNoDelete says why a node gets no delete orders now, or returns "" if it does.
func (p *planner) whyNoDelete(node uint32) string {
	at := p.batchFor(node)
	switch {
	case p.isPaused(state.ClassDelete):
		return "the class is paused"
	case state.PinsAll(p.cluster):
		return "deletes wait for " + p.backupText()
	case !p.isMember(node):
		return fmt.Sprintf("node %d was removed and is being cleared from the block records", node)
	case at == nil || !at.node.Reachable:
		return fmt.Sprintf("node %d does not respond", node)
	}
	return ""
}

// orderDelete orders node w.Lane to delete its file of the block, unless the file is needed again for the block's
// redundancy (spare.go).
func (p *planner) orderDelete(w state.DueWork) (verdict, error) {
	at := p.batchFor(w.Lane)
	if len(at.deletes) >= at.slots {
		return full, nil
	}
	if p.obs.isInFlight(w.Hash, w.Lane) {
		return acted, nil
	}
	b, _, err := state.BlockRow(p.r, w.Hash)
	if err != nil {
		return acted, err
	}
	switch t, due := owedDelete(b, w.Lane); {
	case p.needsDroppedFile(&p.obs, w.Hash, b, w.Lane):
		at.deletes = append(at.deletes, p.newSpareOrder(w, t))
	case due:
		at.deletes = append(at.deletes, newDeleteOrder(w.Hash, t))
	}
	return acted, nil
}

// owedDelete reports whether the node still has to acknowledge a delete of the block, and returns that delete's
// metadata version t. The delete comes from garbage collecting the block, or from dropping just this node's copy.
func owedDelete(b *record.Block, node uint32) (t protocol.Version, due bool) {
	if b.GetPhase() == record.Block_CONDEMNED {
		if slices.Contains(b.Pending, node) {
			return state.VersionFromPB(b.Floor), true
		}
		return t, false
	}
	for _, d := range b.GetDrops() {
		if d.Node == node {
			return state.HeldVersion(d), true
		}
	}
	return t, false
}

func newDeleteOrder(h protocol.Hash, t protocol.Version) *pb.Order {
	return &pb.Order{Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: h[:], Version: state.VersionToPB(t)}
}
