package state

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// With two machines, the first has a quorum by itself. Cluster.Mirror says whether writes wait for the second all the same, and
// counts the blocks that are not on both (docs/internals/mirror.md). Its changes take no version, because a folder that
// is an older copy must not look newer by them.

// MirrorLevel is the feature level from which two machines are a mirror.
const MirrorLevel = 10

// MirrorVoteLevel is the feature level from which the mirror may vote. An earlier release would wait for itself as the leader.
const MirrorVoteLevel = 11

func validateChangeMirror(q *record.ChangeMirror) error {
	isComplete := q.Member != "" && len(q.Nodes) > 0
	isBounded := len(q.Member) <= protocol.MaxAddressLength && len(q.Nodes) <= protocol.MaxNodes
	if q.Step == record.ChangeMirror_START && (!isComplete || !isBounded) {
		return protocol.Errorf(protocol.InvalidArgument, "a mirror needs a metaserver and 1 to %d nodes", protocol.MaxNodes)
	}
	return nil
}

func (a *applier) changeMirror(q *record.ChangeMirror) *record.Result {
	switch m := a.cluster.Mirror; {
	case q.Step == record.ChangeMirror_START:
		a.startMirror(q)
	case m == nil:
	case q.Step == record.ChangeMirror_PAUSE:
		m.WaitsSince, m.Confirmed = 0, false
	case q.Step == record.ChangeMirror_COUNT:
		a.countUnmirrored()
	case q.Step == record.ChangeMirror_CONFIRM && m.WaitsSince != 0 && m.WaitsSince == q.WaitsSince:
		m.Confirmed = true
	case q.Step == record.ChangeMirror_END:
		a.cluster.Mirror = nil
	}
	return a.success()
}

// startMirror keeps the count while the nodes are the same, so the end of an outage costs no scan.
func (a *applier) startMirror(q *record.ChangeMirror) {
	if !slices.Equal(a.cluster.Mirror.GetNodes(), q.Nodes) {
		a.cluster.Mirror = &record.Mirror{Nodes: q.Nodes}
	}
	m := a.cluster.Mirror
	m.Member, m.WaitsSince, m.Confirmed = q.Member, a.index, false
	a.countUnmirrored()
}

func (a *applier) countUnmirrored() {
	m := a.cluster.Mirror
	if m.Counted {
		return
	}
	last, more := a.walkRecords(m.CountCursor, func(d *draft) bool {
		m.UnmirroredBlocks += numberOf(isUnmirrored(m, &d.before))
		return true
	})
	m.CountCursor, m.Counted = last, !more
}

// recountUnmirrored follows the change of one block record.
func (a *applier) recountUnmirrored(hash []byte, before, after *footprint) {
	if m := a.cluster.Mirror; isCountedBy(m, hash) {
		m.UnmirroredBlocks += numberOf(isUnmirrored(m, after)) - numberOf(isUnmirrored(m, before))
	}
}

func isCountedBy(m *record.Mirror, hash []byte) bool {
	return m != nil && (m.Counted || bytes.Compare(hash, m.CountCursor) <= 0)
}

// isReplicated reports whether a block should have several copies, given that the cluster's replication factor is above
// one. It depends only on the record, so a change of that factor needs no new count.
func isReplicated(b *record.Block) bool {
	return b.Phase == record.Block_LIVE && redundancyOf(b, protocol.DefaultRedundancy) > 1
}

func isUnmirrored(m *record.Mirror, f *footprint) bool {
	return f.isReplicated && isOnOneMachine(m, f.copies)
}

// isOnOneMachine is false for a lost block, which no repair can bring to both machines.
func isOnOneMachine(m *record.Mirror, nodes []uint32) bool {
	isSecond := func(node uint32) bool { return slices.Contains(m.Nodes, node) }
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(node uint32) bool { return isSecond(node) != isSecond(nodes[0]) })
}

// AwaitedMember returns the id of the second machine's metaserver that must have a write before it is acknowledged, or "".
func AwaitedMember(c *record.Cluster) string {
	if c.Mirror.GetWaitsSince() == 0 {
		return ""
	}
	return c.Mirror.Member
}

// AwaitedMember is the function of that name for the applied state.
func (m *Machine) AwaitedMember() string { return AwaitedMember(m.cluster) }

// HasUnmirroredBlocks reports whether the applied state counts blocks that are on one of two machines only.
func (m *Machine) HasUnmirroredBlocks() bool { return m.cluster.GetMirror().GetUnmirroredBlocks() > 0 }

// mirrorStatus returns what the log says of the mirror, or nil.
func mirrorStatus(c *record.Cluster, nodes []*record.Node) *pb.MirrorStatus {
	m := c.Mirror
	if m == nil {
		return nil
	}
	status := &pb.MirrorStatus{State: pb.MirrorState_MIRROR_STATE_CATCHING_UP, Member: m.Member, Nodes: m.Nodes, UnmirroredBlocks: m.UnmirroredBlocks}
	mayLackCopies := func(id uint32) bool {
		n := findNode(nodes, id)
		isDoubtful := !IsMember(n) || n.InventoryDue != nil || n.State == pb.NodeState_NODE_STATE_DOWN
		return isDoubtful && n.GetCopies() > 0
	}
	switch {
	case m.WaitsSince == 0:
		status.State = pb.MirrorState_MIRROR_STATE_ALONE
	case m.Confirmed && m.Counted && m.UnmirroredBlocks == 0 && !slices.ContainsFunc(m.Nodes, mayLackCopies):
		status.State = pb.MirrorState_MIRROR_STATE_IN_SYNC
	}
	return status
}

func checkMirror(w *world) error {
	m := w.cluster.Mirror
	if m == nil {
		return nil
	}
	var count uint64
	for b := range w.blocks.all {
		count += numberOf(isCountedBy(m, b.key) && isReplicated(b.row) && isOnOneMachine(m, heldNodes(b.row.Copies)))
	}
	if count != m.UnmirroredBlocks {
		return brokenInvariant("mirror", "%d blocks are counted as being on one machine, recounted %d", m.UnmirroredBlocks, count)
	}
	return nil
}
