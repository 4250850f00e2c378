package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// checkSchedule checks that the schedule index has exactly the rows that blocks and stripes
// imply, by the settings that apply to each record. Every due time other than 0 can be
// found by hash.
func checkSchedule(w *world) error {
	works := slices.Clone(w.works)
	slices.SortFunc(works, compareWork)
	at, postponed := 0, 0
	for _, implied := range listImpliedWork(w) {
		if at == len(works) || compareWork(works[at], implied) != 0 {
			return brokenInvariant("schedule", "block %x implies class %d lane %d, which has no row", implied.Hash[:], implied.Class, implied.Lane)
		}
		if err := checkDueTime(w, works[at]); err != nil {
			return err
		}
		if works[at].DueUnixMs != 0 {
			postponed++
		}
		at++
	}
	if at < len(works) {
		return brokenInvariant("schedule", "class %d lane %d has a row for block %x, which no record implies", works[at].Class, works[at].Lane, works[at].Hash)
	}
	if postponed != len(w.dues) {
		return brokenInvariant("schedule", "%d rows are not due at once and %d due times are kept", postponed, len(w.dues))
	}
	return nil
}

// listImpliedWork lists the work of all blocks and stripes, in the order of compareWork.
func listImpliedWork(w *world) (all []DueWork) {
	add := func(h protocol.Hash, works []work) {
		for _, implied := range works {
			all = append(all, DueWork{Hash: h, Class: implied.class, Lane: implied.lane})
		}
	}
	for _, b := range w.blocks {
		add(protocol.Hash(b.key), impliedWork(b.row, thresholdsFor(w.cluster, b.key).forBlock(b.row), nil))
	}
	for _, s := range w.stripes {
		add(StripeWorkHash(binary.BigEndian.Uint64(s.key)), stripeFootprintOf(s.row).works)
	}
	slices.SortFunc(all, compareWork)
	return all
}

func compareWork(x, y DueWork) int {
	if c := bytes.Compare(x.Hash[:], y.Hash[:]); c != 0 {
		return c
	}
	a, b := work{x.Class, x.Lane}, work{y.Class, y.Lane}
	switch {
	case a.less(b):
		return -1
	case b.less(a):
		return 1
	}
	return 0
}

func checkDueTime(w *world, row DueWork) error {
	kept, ok := findRow(w.dues, keyWorkDue(work{row.Class, row.Lane}, row.Hash[:])[1:])
	if ok != (row.DueUnixMs != 0) || ok && (len(kept) != 8 || int64(binary.BigEndian.Uint64(kept)) != row.DueUnixMs) {
		return brokenInvariant("schedule", "class %d lane %d of block %x is due at %d and %x is kept", row.Class, row.Lane, row.Hash, row.DueUnixMs, kept)
	}
	if row.Attempts == 0 && row.DueUnixMs != 0 && !(work{row.Class, row.Lane}).waitsFirst() {
		return brokenInvariant("schedule", "class %d lane %d of block %x waits and has not failed", row.Class, row.Lane, row.Hash)
	}
	return nil
}

// checkCritical checks that each node's counts of copies, outstanding deletes and critical
// blocks equal a recount. No record mentions a removed node whose mentions count as cleaned
// up.
func checkCritical(w *world) error {
	counts := make([]record.Node, len(w.nodes))
	for _, b := range w.blocks {
		f := footprintOf(b.row, thresholdsFor(w.cluster, b.key).forBlock(b.row))
		for _, node := range f.copies {
			countCopy(&counts[node-1], &f, 1)
		}
		for _, owed := range f.works {
			if owed.class == ClassDelete {
				counts[owed.lane-1].OwedDeletes++
			}
		}
		if node, mentioned := findCleanedMention(w, b.row); mentioned {
			return brokenInvariant("nodes", "block %x mentions node %d, which was removed and cleaned", b.key, node)
		}
	}
	for i, n := range w.nodes {
		c := &counts[i]
		switch {
		case n.row.CriticalBlocks != c.CriticalBlocks:
			return brokenInvariant("critical", "node %d counts %d critical blocks, recounted %d", i+1, n.row.CriticalBlocks, c.CriticalBlocks)
		case n.row.Copies != c.Copies || n.row.CopiesStoredBytes != c.CopiesStoredBytes || n.row.OwedDeletes != c.OwedDeletes:
			return brokenInvariant("holders", "node %d counts %d copies of %d bytes and owes %d deletes, recounted %d, %d, %d", i+1, n.row.Copies, n.row.CopiesStoredBytes, n.row.OwedDeletes, c.Copies, c.CopiesStoredBytes, c.OwedDeletes)
		}
	}
	return nil
}

func findCleanedMention(w *world, b *record.Block) (node uint32, mentioned bool) {
	for _, named := range [][]uint32{heldNodes(b.Copies), heldNodes(b.Drops), b.Pending} {
		for _, node := range named {
			if w.nodes[node-1].row.Cleaned {
				return node, true
			}
		}
	}
	return 0, false
}
