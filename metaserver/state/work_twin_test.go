package state_test

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This is the part of the twin for reclamation. It follows the text of each rule, and
// computes the whole schedule again after every command.

// twinRow identifies a piece of work, and twinWork is what is known about it.
type twinRow struct {
	class, lane uint32
	hash        string
}

type twinWork struct {
	due             int64
	attempts, cause uint32
	detail          string
}

func (w *twin) runReclamationCommand(c *record.Command) string {
	switch body := c.Body.(type) {
	case *record.Command_DeletePrefixStep:
		return w.deletePrefixStep(body.DeletePrefixStep)
	case *record.Command_CancelPrefixJob:
		return w.cancelPrefixJob(body.CancelPrefixJob.Job.GetCounter())
	case *record.Command_Condemn:
		return w.condemnBlocks(body.Condemn)
	case *record.Command_Drop:
		return w.dropCopies(body.Drop)
	case *record.Command_Deleted:
		return w.acknowledgeDeletes(body.Deleted)
	case *record.Command_Reap:
		return w.reapRecords(body.Reap)
	case *record.Command_Lost:
		return w.removeLostCopies(body.Lost)
	case *record.Command_RemoveNode:
		return w.removeNode(body.RemoveNode)
	case *record.Command_CleanNode:
		return w.cleanNode(body.CleanNode)
	case *record.Command_InventoryTaken:
		return w.endSuspicion(body.InventoryTaken)
	case *record.Command_Postpone:
		return w.postponeWork(body.Postpone)
	case *record.Command_RetryNow:
		return w.retryNow(body.RetryNow)
	case *record.Command_PutSettings:
		return w.putSettings(body.PutSettings)
	case *record.Command_SetRedundancy:
		return w.setRedundancy(body.SetRedundancy)
	}
	return w.runPlacementCommand(c)
}

// finishBatch returns the answer. If anything has changed, it takes a new version first.
func (w *twin) finishBatch(applied, ignored int, changed bool) string {
	if changed {
		w.takeVersion()
	}
	return w.answerText(0) + fmt.Sprintf(" applied %d ignored %d", applied, ignored)
}

// applyItems applies a rule to every item and returns the answer.
func (w *twin) applyItems(items int, rule func(i int) bool) string {
	applied := 0
	for i := range items {
		if rule(i) {
			applied++
		}
	}
	return w.finishBatch(applied, items-applied, applied > 0)
}

func (w *twin) isMember(node uint32) bool { return w.nodes[node] != nil && !w.nodes[node].removed }

func (w *twin) isTrusted(node uint32, u uint64) bool {
	return w.isMember(node) && u >= w.nodes[node].due
}

func (b *twinBlock) removeMentions(node uint32) (mentioned bool) {
	mentioned = b.copies[node] > 0 || b.drops[node] > 0 || slices.Contains(b.pending, node)
	delete(b.copies, node)
	delete(b.drops, node)
	b.pending = slices.DeleteFunc(slices.Clone(b.pending), func(id uint32) bool { return id == node })
	return mentioned
}

func (w *twin) condemnBlocks(q *record.Condemn) string {
	t := w.version + 1
	return w.applyAuditedItems(8, len(q.Hashes)/32, func(i int) string { return fmt.Sprintf(" %x", q.Hashes[32*i:32*i+4]) }, func(i int) bool {
		b := w.blocks[string(q.Hashes[32*i:32*i+32])]
		if b == nil || b.condemned || b.refs > 0 {
			return false
		}
		for node := range uint32(len(w.nodes)) {
			if b.copies[node+1] > 0 || b.drops[node+1] > 0 {
				b.pending = append(b.pending, node+1)
			}
		}
		b.condemned, b.floor, b.copies, b.drops = true, t, nil, nil
		return true
	})
}

func (w *twin) dropCopies(q *record.Drop) string {
	t := w.version + 1
	return w.applyAuditedItems(9, len(q.Items), func(i int) string { return printNodeBlock(q.Items[i]) }, func(i int) bool {
		node, hash := q.Items[i].Node, string(q.Items[i].Hash)
		b := w.blocks[hash]
		if b == nil || b.refs == 0 || !w.isMember(node) {
			return false
		}
		others, running := 0, 0
		for _, other := range w.wantedNodes(hash) {
			if u, counted := b.copies[other]; counted && other != node && w.isTrusted(other, u) {
				if others++; w.nodes[other].state == up {
					running++
				}
			}
		}
		if others < w.redundancyOf(b) || w.level >= 3 && running < min(max(w.quorum, 2), w.redundancyOf(b)) {
			return false
		}
		delete(b.copies, node)
		b.floor, b.drops[node] = t, t
		return true
	})
}

func (w *twin) acknowledgeDeletes(q *record.Deleted) string {
	applied, rose := 0, false
	for _, item := range q.Items {
		node, t := item.Order.Node, item.Order.Version.Counter
		if !w.isMember(node) || item.Kept != nil && item.Kept.Version.Counter < t {
			continue
		}
		changed := false
		if b := w.blocks[string(item.Order.Hash)]; b != nil {
			if b.condemned && b.floor == t && slices.Contains(b.pending, node) {
				changed = b.removeMentions(node)
			} else if b.drops[node] == t && t > 0 {
				delete(b.drops, node)
				changed = true
			}
		}
		if item.Kept != nil {
			counted, raised := w.countKeptClaim(item.Kept)
			changed, rose = changed || counted, rose || raised
		}
		if changed {
			applied++
		}
	}
	return w.finishBatch(applied, len(q.Items)-applied, applied > 0 || rose)
}

// countKeptClaim counts the claim of a node that has kept its file, like any other claim.
func (w *twin) countKeptClaim(ack *pb.Ack) (counted, rose bool) {
	blocks := &pb.Blocks{Hashes: ack.Hash, PlainSizes: []uint32{100}}
	claims := []*pb.Claim{{Node: ack.Node, Incarnation: ack.Incarnation, Ack: ack.Ack, Generation: 1, Counter: ack.Version.Counter}}
	if b := w.blocks[string(ack.Hash)]; b != nil && !b.condemned {
		for node, u := range w.believedClaims(string(ack.Hash), b.floor, blocks, claims) {
			counted = b.copies[node] < u
			b.copies[node] = max(b.copies[node], u)
		}
	}
	return counted, w.raiseAckCounts(claims)
}

func (w *twin) reapRecords(q *record.Reap) string {
	upto := q.Upto.Counter
	if upto > w.version {
		return w.answerText(protocol.PreconditionFailed)
	}
	rose := upto > w.watermark
	w.watermark = max(w.watermark, upto)
	applied, reaped := 0, ""
	for _, hash := range hashesOf(&pb.Blocks{Hashes: q.Hashes, PlainSizes: make([]uint32, len(q.Hashes)/32)}) {
		if b := w.blocks[hash]; b != nil && b.condemned && b.floor <= upto && !slices.ContainsFunc(b.pending, w.isMember) {
			delete(w.blocks, hash)
			applied++
			reaped += fmt.Sprintf(" %x", hash[:4])
		}
	}
	answer := w.finishBatch(applied, len(q.Hashes)/32-applied, applied > 0 || rose)
	if applied > 0 {
		w.addAuditLine(10, "%s upto 1.%d", reaped, upto)
	}
	return answer
}

func (w *twin) removeLostCopies(q *record.Lost) string {
	t := w.version + 1
	return w.applyAuditedItems(11, len(q.Items), func(i int) string { return printNodeBlock(q.Items[i]) }, func(i int) bool {
		item := q.Items[i]
		b := w.blocks[string(item.Hash)]
		if b == nil || !w.isMember(item.Node) || b.copies[item.Node] == 0 || b.copies[item.Node] != item.Version.Counter {
			return false
		}
		delete(b.copies, item.Node)
		b.floor = t
		return true
	})
}

func (w *twin) removeNode(q *record.RemoveNode) string {
	n := w.nodes[q.Node]
	kind := w.checkRemoval(q.Node, w.level >= 2 && n != nil && (q.Answers || q.IfIncarnation != 0 && q.IfIncarnation != n.incarnation))
	if n == nil || kind > 0 && !q.AcceptLoss {
		return w.answerText(kind)
	}
	if n.removed {
		return w.answerText(0)
	}
	placed := isPlaced(n.state)
	n.removed, n.away, n.due, n.cursor = true, false, 0, ""
	w.takeVersion()
	w.addAuditLine(12, " node %d accepted %v critical %d", q.Node, q.AcceptLoss, w.countCritical(q.Node))
	if placed {
		w.newLayout()
		w.startSweep(2, uint64(q.Node))
		w.followNodes()
	}
	return w.answerText(0)
}

// checkRemoval checks whether a node may be removed without accepting a loss.
func (w *twin) checkRemoval(node uint32, answers bool) protocol.Kind {
	switch n := w.nodes[node]; {
	case n == nil:
		return protocol.NotFound
	case n.removed:
		return 0
	}
	after := w.numbersFor(slices.DeleteFunc(w.placedNodes(), func(id uint32) bool { return id == node }))
	if answers {
		left := 0
		for id, other := range w.nodes {
			if id != node && !other.removed && !other.away && isPlaced(other.state) {
				left++
			}
		}
		if copies, _ := w.countHeld(node); copies > 0 || isPlaced(w.nodes[node].state) && left < w.highestRedundancy(after.redundancy) {
			return protocol.PreconditionFailed
		}
	}
	for id, other := range w.nodes {
		if id != node && (!other.removed && other.due > 0 || other.removed && !other.cleaned) {
			return protocol.Unavailable
		}
	}
	if w.countCritical(node) > 0 && (after.quorum >= w.quorum || !w.survivesWithout(node)) {
		return protocol.PreconditionFailed
	}
	return 0
}

// countCritical counts the referenced blocks that have at most Q copies, one of them on
// this node.
func (w *twin) countCritical(node uint32) (count int) {
	for _, b := range w.blocks {
		if b.refs > 0 && b.copies[node] > 0 && len(b.copies) <= min(w.quorum, w.redundancyOf(b)) {
			count++
		}
	}
	return count
}

func (w *twin) cleanNode(q *record.CleanNode) string {
	n := w.nodes[q.Node]
	if n == nil || !n.removed || n.cleaned || n.cursor != string(q.Cursor) {
		return w.finishBatch(0, 1, false)
	}
	applied := 0
	for _, hash := range sortedKeys(w.blocks) {
		if hash <= n.cursor {
			continue
		}
		b := w.blocks[hash]
		mentioned := b.copies[q.Node] > 0 || b.drops[q.Node] > 0 || slices.Contains(b.pending, q.Node)
		if mentioned && applied == int(q.Count) {
			return w.finishBatch(applied, 0, true)
		}
		if b.removeMentions(q.Node) {
			applied++
		}
		n.cursor = hash
	}
	n.cleaned, n.cursor = true, ""
	return w.finishBatch(applied, 0, true)
}

func (w *twin) endSuspicion(q *record.InventoryTaken) string {
	return w.applyItems(1, func(int) bool {
		n := w.nodes[q.Node]
		if n == nil || n.removed || n.due == 0 || n.due != q.Due.Counter {
			return false
		}
		n.due = 0
		return true
	})
}

func (w *twin) postponeWork(q *record.Postpone) string {
	return w.applyItems(len(q.Items), func(i int) bool {
		item := q.Items[i]
		row := w.work[twinRow{item.Class, item.Lane, string(item.Hash)}]
		if row == nil || row.attempts != item.IfAttempts {
			return false
		}
		row.attempts++
		row.due, row.cause, row.detail = item.DueUnixMs, item.Cause, item.Detail
		return true
	})
}

func (w *twin) retryNow(q *record.RetryNow) string {
	applied := 0
	for _, at := range w.sortedWork() {
		row := w.work[at]
		if row.due == 0 || q.Class != 0 && at.class != q.Class || len(q.Hash) > 0 && at.hash != string(q.Hash) || len(q.Hash) == 0 && applied == int(q.Limit) {
			continue
		}
		row.due = 0
		applied++
	}
	return w.finishBatch(applied, 0, applied > 0)
}

func (w *twin) putSettings(q *record.PutSettings) string {
	if q.IfVersion.Counter != w.settings {
		return w.answerText(protocol.Changed)
	}
	before := w.numbers()
	w.quorum, w.redundancy = int(q.Settings.Quorum), int(q.Settings.Redundancy)
	w.setNumbers(w.numbersFor(w.placedNodes()))
	wider := w.redundancy != before.redundancy
	changed := printSetting("redundancy", uint64(before.redundancy), uint64(w.redundancy)) + printSetting("quorum", uint64(before.quorum), uint64(w.quorum)) +
		printSetting("grace_ms", w.grace, q.Settings.GraceMs) + printSetting("paused_classes", uint64(w.paused), uint64(q.Settings.PausedClasses)) +
		printSetting("audit_keep_rows", uint64(w.auditKeep), uint64(q.Settings.AuditKeepRows)) + printSetting("quorum_zones", uint64(before.zones), uint64(w.quorumZones))
	w.paused = q.Settings.PausedClasses
	w.grace = q.Settings.GraceMs
	w.auditKeep = int(q.Settings.AuditKeepRows)
	if w.settings = w.takeVersion(); wider {
		w.newLayout()
		w.startSweep(1, 0)
	}
	if changed != "" && w.level >= 2 {
		w.addAuditLine(20, "%s", changed)
	}
	return w.answerText(0)
}

// updateSchedule updates the schedule to what follows from all blocks.
func (w *twin) updateSchedule(now int64) {
	if w.level >= 2 {
		now = w.elapsed
	}
	implied := map[twinRow]bool{}
	for hash, b := range w.blocks {
		at := func(class, lane int) { implied[twinRow{uint32(class), uint32(lane), hash}] = true }
		if b.refs > 0 && len(b.copies) < w.redundancyOf(b) {
			at(1, len(b.copies))
		}
		if b.moving > 0 {
			at(2, b.moving-1)
		}
		for node := range b.drops {
			at(3, int(node))
		}
		for _, node := range b.pending {
			at(3, int(node))
		}
		if b.refs == 0 && !b.condemned {
			at(4, 0)
		}
		if b.condemned && len(b.pending) == 0 {
			at(5, 0)
		}
	}
	for row := range w.work {
		if !implied[row] {
			delete(w.work, row)
		}
	}
	for row := range implied {
		if w.work[row] == nil {
			w.work[row] = &twinWork{}
			if row.class == 4 {
				w.work[row].due = now + int64(min(w.grace, math.MaxInt64/2))
			}
		}
	}
}

// sortedWork returns the work sorted by class, lane, due time and hash.
func (w *twin) sortedWork() []twinRow {
	rows := make([]twinRow, 0, len(w.work))
	for row := range w.work {
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(x, y twinRow) int {
		return cmp.Or(cmp.Compare(x.class, y.class), cmp.Compare(x.lane, y.lane), cmp.Compare(w.work[x].due, w.work[y].due), cmp.Compare(x.hash, y.hash))
	})
	return rows
}

func (w *twin) printWork(out *strings.Builder) {
	for i := range uint32(len(w.nodes)) {
		n := w.nodes[i+1]
		state := n.state
		if n.removed {
			state = pb.NodeState_NODE_STATE_REMOVED
		}
		copies, owed := w.countHeld(i + 1)
		fmt.Fprintf(out, "node %d incarnation %d %s away %v cleaned %v up to %x critical %d copies %d owes %d\n", i+1, n.incarnation, state, n.away, n.cleaned, n.cursor,
			w.countCritical(i+1), copies, owed)
	}
	fmt.Fprintf(out, "watermark %d elapsed %d\n", w.watermark, w.elapsed)
	for _, at := range w.sortedWork() {
		row := w.work[at]
		fmt.Fprintf(out, "work %d lane %d due %d block %x attempts %d cause %d %q\n", at.class, at.lane, row.due, at.hash[:4], row.attempts, row.cause, row.detail)
	}
}
