package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// endSuspicion makes the copies of a node trusted again after its inventory
// (reclamation.md, Suspect). By now, all its copies from before the inventory was requested
// are confirmed or reported lost. If another inventory was requested since, the command
// changes nothing.
func (a *applier) endSuspicion(q *record.InventoryTaken) *record.Result {
	n := a.node(q.Node)
	if !IsMember(n) || n.InventoryDue == nil || VersionFromPB(n.InventoryDue) != VersionFromPB(q.Due) {
		return a.finishBatch(effect{ignored: 1}, false)
	}
	n.InventoryDue = nil
	a.markNodeDirty(q.Node)
	a.cluster.Suspects = suspects(a.m.nodes)
	return a.finishBatch(effect{applied: 1}, true)
}
