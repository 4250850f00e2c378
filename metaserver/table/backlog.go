package table

import (
	"math"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// maxSublevels is the depth of level 0 at which writes wait for compactions. It is pebble's default.
const maxSublevels = 12

// backlog holds writes back while compactions are behind, so that reads stay fast. It replaces pebble's write stall,
// which also waits for a compaction that does not fit on the disk. That stall would never end, because it blocks the
// deletes and snapshots that free the space.
type backlog struct {
	// hasGrown is set by each flush.
	hasGrown atomic.Bool
	// isStuck is set while the last compaction has failed.
	isStuck   atomic.Bool
	compacted chan struct{}
}

// watchBacklog turns off the stall in o, and listens to the events of the database that is opened with it.
func watchBacklog(o *pebble.Options) *backlog {
	b := &backlog{compacted: make(chan struct{}, 1)}
	o.L0StopWritesThreshold = math.MaxInt32
	o.EventListener.FlushEnd = func(pebble.FlushInfo) { b.hasGrown.Store(true) }
	o.EventListener.CompactionEnd = b.noteCompaction
	return b
}

func (b *backlog) noteCompaction(info pebble.CompactionInfo) {
	b.isStuck.Store(info.Err != nil)
	select {
	case b.compacted <- struct{}{}:
	default:
	}
}

// await returns when level 0 is shallow enough, or when compactions fail. Only one goroutine may call it at a time.
func (b *backlog) await(db *pebble.DB) {
	if !b.hasGrown.Swap(false) {
		return
	}
	for !b.isStuck.Load() && db.Metrics().Levels[0].Sublevels >= maxSublevels {
		<-b.compacted
	}
}
