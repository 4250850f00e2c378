package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// draft is a block record that a command is changing. The command changes the row and calls tryStoreDraft, which also
// updates all data derived from the record: the rebalancing mark, the cluster's counters, the index of background work
// and the per-node counts. Block records are changed only through drafts.
type draft struct {
	hash, key []byte
	// row is the record; its phase is NONE if the block has no record.
	row    *record.Block
	before footprint
	// placedFor is the replication factor of the stored record under the current settings. While records are being
	// reindexed after a change of those settings, before.redundancy may differ.
	placedFor uint32
	// swept is set while a rebalancing scan (sweep) visits the record. The scan marks the record if any copy is
	// misplaced.
	swept bool
}

// footprint holds everything that is derived from one record.
type footprint struct {
	tally tally
	works []work
	// copies lists the nodes with a recorded copy. critical is set if the block has no copy to spare above its write
	// quorum.
	copies   []uint32
	critical bool
	// redundancy is the wanted number of copies (R) of a live block, else 0.
	redundancy uint32
	links      []linkUse
	// isReplicated is set if a mirror should have the block on both machines.
	isReplicated bool
}

// openDraft reads the block record of a hash.
func (a *applier) openDraft(hash []byte) draft {
	key, row := keyBlock(hash), &record.Block{}
	a.load(key, row)
	return a.draftOf(key, row)
}

func (a *applier) draftOf(key []byte, row *record.Block) draft {
	hash := key[1:]
	return draft{hash: hash, key: key, row: row, before: footprintOf(row, thresholdsFor(a.cluster, hash).forBlock(row)), placedFor: a.currentRedundancy(row)}
}

// currentRedundancy returns a block's replication factor under the current settings, which also decide its target
// nodes.
func (a *applier) currentRedundancy(b *record.Block) uint32 {
	return redundancyOf(b, a.cluster.Settings.GetRedundancy())
}

// footprintOf computes the data derived from a block record. limits are this block's replication factor and write
// quorum.
func footprintOf(b *record.Block, limits thresholds) footprint {
	f := footprint{tally: tallyOf(b), works: impliedWork(b, limits, nil), copies: heldNodes(b.Copies), links: linkUsesOf(b), isReplicated: isReplicated(b)}
	if b.Phase == record.Block_LIVE {
		// A referenced block is critical if it has no more recorded copies than its write quorum (reclamation.md,
		// Remove). For a block that relies only on erasure coding, criticality is tracked per stripe instead.
		f.critical, f.redundancy = limits.redundancy > 0 && uint32(len(b.Copies)) <= limits.quorum, limits.redundancy
	}
	return f
}

// refreshFootprint updates the rebalancing mark of the changed record and returns its new derived data.
func (a *applier) refreshFootprint(d *draft) footprint {
	a.endLostPieces(d.row)
	followCode(d.row)
	limits := thresholdsFor(a.cluster, d.hash).forBlock(d.row)
	redundancy := limits.redundancy
	if a.level() >= 3 {
		// After the replication factor was lowered, the rebalancing scan may finish before reindexing reaches this record.
		redundancy = a.currentRedundancy(d.row)
	}
	if a.level() >= 11 {
		d.row.LostRedundancy = a.hasLostRedundancy(d, redundancy)
	}
	d.row.Moving = a.wantedMark(d, d.swept || a.hasNewSurplus(d, redundancy) || a.hasNewStray(d, redundancy) || a.isFoundElsewhere(d) || a.lacksZones(d))
	return footprintOf(d.row, limits)
}

// hasLostRedundancy computes the field of that name. A drop never leaves fewer copies than the replication factor, so
// any other fall is a loss.
func (a *applier) hasLostRedundancy(d *draft, redundancy uint32) bool {
	copies := len(d.row.Copies)
	if d.row.Phase != record.Block_LIVE || copies > 1 || redundancy <= 1 {
		return false
	}
	isNew := d.before.tally.phase != record.Block_LIVE
	return d.row.LostRedundancy || isNew || copies < len(d.before.copies)
}

// hasNewSurplus reports whether this change gives the block more copies than its replication factor (R) asks for. The
// change may have added a copy, lowered R or made the block live. Such a block is marked at once, because no
// rebalancing scan (sweep) would come to drop the surplus copy. Surplus copies arise when a writer finds a node slow
// and writes to another one instead.
func (a *applier) hasNewSurplus(d *draft, redundancy uint32) bool {
	was, copies := d.before.redundancy, len(d.row.Copies)
	return copies > int(redundancy) && (was == 0 || redundancy < was || copies > len(d.before.copies)) && a.m.enforces(SurplusMarked)
}

// hasNewStray reports whether this change gives the block other target nodes, and leaves a copy outside them. Each
// replication factor (R) has its own partition table. Repair would only bring the number of copies up to R, and no
// rebalancing scan would move the misplaced copy.
func (a *applier) hasNewStray(d *draft, redundancy uint32) bool {
	return a.level() >= 3 && d.row.Phase == record.Block_LIVE && hasNewTargets(d, redundancy) && len(a.placing().StandingOf(d.hash, d.row).Elsewhere) > 0
}

// isFoundElsewhere reports whether a lost block regains a copy outside its target nodes. Rebalancing scans have skipped it
// while it had no copy to move.
func (a *applier) isFoundElsewhere(d *draft) bool {
	wasLost := d.before.tally.phase == record.Block_LIVE && len(d.before.copies) == 0 && len(d.before.links) == 0
	return a.level() >= 7 && wasLost && len(d.row.Copies) > 0 && len(a.placing().StandingOf(d.hash, d.row).Elsewhere) > 0
}

// hasNewTargets reports whether a live block's copies may have been placed for a replication factor other than
// redundancy.
func hasNewTargets(d *draft, redundancy uint32) bool {
	switch d.before.tally.phase {
	case record.Block_LIVE:
		return redundancy != d.placedFor
	case record.Block_UNREFERENCED:
		return true // its former R is unknown, and rebalancing scans have skipped it
	}
	// A writer places copies by its bucket's replication factor, or by the cluster's if the bucket is erasure coded.
	code, _ := askedCode(d.row)
	return code != 0 && redundancy != d.placedFor
}

// change lists the derived data that changes when a draft is stored: the new footprint, and
// the rows of the schedule index to delete (gone) and to add (fresh).
type change struct {
	after footprint
	gone  []dueRow
	fresh []work
	// stripes lists the block's stripe memberships if the rows of those stripes may need an update.
	stripes []linkUse
}

// dueRow is a row of the schedule index and its due time.
type dueRow struct {
	work
	due int64
}

// diffFootprint compares the footprint that the record had when it was read with its new
// footprint, after. It returns the difference. A row of the schedule index that is in both
// keeps its number of attempts and its due time.
func (a *applier) diffFootprint(d *draft, after footprint) change {
	c := change{after: after}
	c.gone, c.fresh = a.diffWork(d.hash, d.before.works, after.works)
	if !slices.Equal(d.before.links, after.links) {
		c.stripes = after.links
	}
	return c
}

// diffWork returns the rows of the schedule index that only x has, and those that only y has.
func (a *applier) diffWork(hash []byte, x, y []work) (gone []dueRow, fresh []work) {
	for len(x) > 0 || len(y) > 0 {
		switch {
		case len(y) == 0 || len(x) > 0 && x[0].less(y[0]):
			due, err := readDueTime(a, x[0], hash)
			a.noteError(err)
			gone = append(gone, dueRow{x[0], due})
			x = x[1:]
		case len(x) == 0 || y[0].less(x[0]):
			fresh = append(fresh, y[0])
			y = y[1:]
		default:
			x, y = x[1:], y[1:]
		}
	}
	return gone, fresh
}

// countRows counts the rows that the change touches, except rows of nodes.
func (c *change) countRows() int {
	rows := 1
	for _, u := range c.stripes {
		rows += u.countRows()
	}
	for _, w := range c.gone {
		rows += rowsOfWorkAt(w.due)
	}
	for _, w := range c.fresh {
		rows++
		if w.waitsFirst() {
			rows++
		}
	}
	return rows
}

// boundNodes returns an upper bound on the number of nodes whose rows the change touches.
func (c *change) boundNodes(d *draft) int {
	return len(d.before.copies) + len(c.after.copies) + len(c.gone) + len(c.fresh) + len(c.stripes)*protocol.MaxPieces
}

// eachNode calls its argument, name, with the number of each node whose row the change may
// touch. It may do so more than once for the same node.
func (c *change) eachNode(d *draft, name func(id uint32)) {
	for _, id := range d.before.copies {
		name(id)
	}
	for _, id := range c.after.copies {
		name(id)
	}
	for _, w := range c.gone {
		if w.class == ClassDelete {
			name(w.lane)
		}
	}
	for _, w := range c.fresh {
		if w.class == ClassDelete {
			name(w.lane)
		}
	}
}

// tryStoreDraft stores a changed block record, or deletes the record if its phase is NONE. If that would exceed the
// number of rows that one log entry may touch, it changes nothing and returns false.
func (a *applier) tryStoreDraft(d *draft) (fits bool) {
	c := a.diffFootprint(d, a.refreshFootprint(d))
	if !a.hasRoom(c.countRows() + a.boundNodeRows(c.boundNodes(d))) {
		return false
	}
	a.storeDraft(d, c)
	return true
}

// boundNodeRows returns an upper bound on the node rows that a change touches if it
// mentions nodes this many times.
func (a *applier) boundNodeRows(mentions int) int { return min(mentions, len(a.m.nodes)) }

// storeDraft stores a changed block record. The caller has checked that the log entry stays within its limit on touched
// rows.
func (a *applier) storeDraft(d *draft, c change) {
	countBlock(a.cluster.Counters, d.before.tally, ^uint64(0))
	countBlock(a.cluster.Counters, c.after.tally, 1)
	a.recountUnmirrored(d.hash, &d.before, &c.after)
	a.updateDerived(d, c)
	a.followLinks(c.stripes)
	if d.row.Phase == record.Block_NONE {
		a.delete(d.key)
	} else {
		a.store(d.key, d.row)
	}
	d.before, d.placedFor = c.after, a.currentRedundancy(d.row)
}

// updateDerived updates the schedule index and the counts of each node.
func (a *applier) updateDerived(d *draft, c change) {
	a.replaceWork(d.hash, c.gone, c.fresh)
	x, y := &d.before, &c.after
	if x.critical != y.critical || x.tally.fileBytes != y.tally.fileBytes || !slices.Equal(x.copies, y.copies) {
		a.countHolders(x, ^uint64(0))
		a.countHolders(y, 1)
	}
}

func (a *applier) replaceWork(hash []byte, gone []dueRow, fresh []work) {
	for _, w := range gone {
		a.unscheduleWork(hash, w)
		a.countWork(w.work, ^uint64(0))
	}
	for _, w := range fresh {
		a.scheduleWork(hash, dueRow{w, a.firstDueTime(w)}, nil)
		a.countWork(w, 1)
	}
}

// countWork adds sign to the count that this work belongs to: the outstanding deletes of a
// node, or the blocks that lack copies. A sign of ^0 subtracts one.
func (a *applier) countWork(w work, sign uint64) {
	switch w.class {
	case ClassDelete:
		a.node(w.lane).OwedDeletes += sign
		a.markNodeDirty(w.lane)
	case ClassRedundancy:
		a.cluster.Counters.UnderReplicatedBlocks += sign
	}
}

// countHolders adds a record to the counts of each node that holds a copy, or subtracts it
// if sign is ^0 (minus one).
func (a *applier) countHolders(f *footprint, sign uint64) {
	for _, id := range f.copies {
		countCopy(a.node(id), f, sign)
		a.markNodeDirty(id)
	}
}

func countCopy(n *record.Node, f *footprint, sign uint64) {
	n.Copies += sign
	n.CopiesStoredBytes += sign * f.tally.fileBytes
	if f.critical {
		n.CriticalBlocks += sign
	}
}

// reservedRows is how many rows of an entry stay free for the rows that every entry or command may touch at its end:
// the cluster, the session and its results, the audit, and the layouts that retire when a rebalancing scan (sweep)
// ends.
const reservedRows = 10 + protocol.SessionWindow + maxLayouts

// hasRoom reports whether the log entry's row budget allows this many more rows.
func (a *applier) hasRoom(rows int) bool {
	return a.countRows()+len(a.dirty)+rows+reservedRows+a.promisedRows+a.rowsOfVersions() <= protocol.MaxEntryRows
}
