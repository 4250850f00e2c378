package table

import (
	"math"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// garbagePause is the interval between two looks at the deleted rows.
	garbagePause = 3 * time.Second
	// The table is compacted when deleted rows take 1/garbageShare of it, and at least leastGarbage bytes.
	garbageShare, leastGarbage = 4, 4 << 20
	// largeRow is about the size of a row with the content of a small object.
	largeRow = 4 << 10
	// Deletes count as a burst while those between two looks may free 1/burstShare of what a compaction is worth. A
	// compaction waits for its end, but for at most mostBusyLooks.
	burstShare, mostBusyLooks = 4, 100
	// compactionStep is how many bytes of the last level one compaction rewrites, so that others can run in between.
	compactionStep = 256 << 20
	// stepSpace is the free space that a step needs, unless the table is smaller. Snapshots pin the files that it replaces.
	stepSpace = 4 * compactionStep
)

// watchGarbage frees the space of deleted rows once a burst of deletes has ended. Pebble would keep it until many later
// writes cause compactions. The estimate comes from the table's files, so a restart loses nothing, and the rows may be
// anywhere. compact is compactAll, except in tests.
func (d *massDeletes) watchGarbage(pause time.Duration, compact func() bool) {
	var seen, flushed, busyLooks uint64
	sinceFlush := mostBusyLooks     // in looks
	tried := uint64(math.MaxUint64) // the estimate before the last whole pass; one that has freed nothing is not repeated
	for sleep.ToTick(d.life, pause) {
		if d.dead.health.failure() != nil {
			continue
		}
		// Pebble updates its estimate some time after a flush, and does not show when it is done. So no look is the last.
		m := d.dead.db.Metrics()
		garbage := m.Table.Garbage.PointDeletionsBytesEstimate
		worthwhile := max(uint64(m.Total().TablesSize)/garbageShare, leastGarbage)
		sinceFlush++
		before := seen
		seen = d.deleted.Load()
		isBurst := (seen-before)*largeRow >= worthwhile/burstShare
		if isBurst && busyLooks < mostBusyLooks {
			busyLooks++
			continue
		}
		busyLooks = 0
		isTurn := isBurst || seen == before || sinceFlush >= mostBusyLooks // Steady deletes must not cause many small files.
		hasManyNew := isTurn && (seen-flushed)*largeRow >= worthwhile
		if hasManyNew || garbage < worthwhile {
			tried = math.MaxUint64
		}
		needsFlush := hasManyNew && !isBurst // Pebble counts only the deletes in files, and a burst fills the memtable.
		needsPass := garbage >= worthwhile && garbage < tried
		switch {
		case !needsFlush && !needsPass, !d.hasSpace():
		case needsFlush:
			flushed, sinceFlush = seen, 0
			_, _ = d.dead.db.AsyncFlush()
		default:
			if isWhole := compact(); isWhole {
				tried = garbage
			}
		}
	}
}

func (d *massDeletes) hasSpace() bool {
	size := d.dead.db.Metrics().Total().TablesSize
	return d.disk.checkMergeFits(int(min(max(size, leastGarbage), stepSpace))) == nil
}

// compactAll moves all rows to the last level, as long as there is space. It rewrites only the files that overlap
// those of another level. It reports whether it has reached the last row.
func (d *massDeletes) compactAll() bool {
	levels, err := d.dead.db.SSTables()
	if err != nil {
		return false
	}
	lower, size := []byte{0}, uint64(0)
	for _, file := range levels[len(levels)-1] {
		size += file.Size
		if size < compactionStep {
			continue
		}
		d.dead.compact(d.life, lower, file.Largest.UserKey)
		lower, size = file.Largest.UserKey, 0
		if d.life.Err() != nil || !d.hasSpace() {
			return false
		}
	}
	d.dead.compact(d.life, lower, []byte{0xff, 0xff})
	return true
}
