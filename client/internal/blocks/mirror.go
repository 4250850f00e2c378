package blocks

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The write quorum of two machines can lie on one of them, so that the first can go on alone. While they are a mirror, a
// write also waits for a copy on the other. The metaservers accept a block without that copy, and then no longer say
// that the mirror is in sync (docs/internals/mirror.md).

// maxMirrorStall is how long writes wait for a machine that completes no upload. A node whose disk hangs still responds to
// the leader, which needs far longer to pause the mirror.
const maxMirrorStall = 3 * time.Second

// mayBeMirror is also true for a layout from just before the mirror began.
func mayBeMirror(a *pb.Layout) bool {
	machines := map[string]bool{}
	for _, n := range a.GetNodes() {
		machines[n.GetMachine()] = true
	}
	return a.GetMirror() != pb.MirrorState_MIRROR_STATE_NONE || (len(machines) == 2 && !machines[""])
}

func (l *layout) awaitsMirror() bool {
	return l.response.GetMirror() == pb.MirrorState_MIRROR_STATE_CATCHING_UP || l.isMirrorInSync()
}

func (l *layout) isMirrorInSync() bool {
	return l.response.GetMirror() == pb.MirrorState_MIRROR_STATE_IN_SYNC
}

func (l *layout) spansMachines(nodes []protocol.NodeID) bool {
	return slices.ContainsFunc(nodes, func(n protocol.NodeID) bool { return l.nodes[n].GetMachine() != l.nodes[nodes[0]].GetMachine() })
}

// lacksMirrorCopy reports whether a block with these copies may need one on the other machine.
func (l *layout) lacksMirrorCopy(claims []protocol.Claim, need Need) bool {
	return l.mayBeMirror && need.Redundancy > 1 && !l.spansMachines(claimants(claims))
}

// awaitMirror waits, after the write quorum, until both machines have the block, the other machine's nodes have failed or
// stalled, or the log says that the store goes on without it.
func (d *delivery) awaitMirror(ctx context.Context, need Need) {
	refresh := !d.layout.isMirrorInSync()
	for d.layout.lacksMirrorCopy(d.claims, need) {
		l, err := d.fleet.currentLayout(ctx, refresh)
		if err != nil || !l.awaitsMirror() {
			return
		}
		d.layout = l
		if !l.spansMachines(d.asked) && !d.sendToOtherMachine(need) {
			return
		}
		left := d.findTimeLeftForMirror()
		if left <= 0 {
			return
		}
		select {
		case r := <-d.results:
			d.recordResult(r)
		case <-time.After(min(layoutAge, left)):
			refresh = true
		case <-ctx.Done():
			return
		}
	}
}

// findTimeLeftForMirror returns how long the other machine's nodes that are getting the block may still stall.
func (d *delivery) findTimeLeftForMirror() (left time.Duration) {
	for _, n := range d.asked {
		if d.layout.spansMachines([]protocol.NodeID{d.claims[0].Node, n}) {
			left = max(left, maxMirrorStall-d.fleet.roster.measureStall(n))
		}
	}
	return left
}

// sendToOtherMachine reports whether it has found a node to try. A mirror that is in sync gets the block even if this
// client remembers failures of its nodes.
func (d *delivery) sendToOtherMachine(need Need) bool {
	healthy, others := d.candidates()
	if d.layout.isMirrorInSync() {
		healthy = append(healthy, others...)
	}
	d.queue = slices.DeleteFunc(healthy, func(n protocol.NodeID) bool {
		return d.failures[n] != nil || !d.layout.spansMachines([]protocol.NodeID{d.claims[0].Node, n})
	})
	d.healthy = len(d.queue)
	if len(d.queue) == 0 {
		return false
	}
	d.sendToNext(need.Quorum)
	return true
}
