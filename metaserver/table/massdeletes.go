package table

import (
	"bytes"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
)

const (
	// burstGap is the time without a delete that ends a burst.
	burstGap = 2 * time.Second
	// maxBursts bounds how many bursts of deletes are tracked at once. The key ranges of others are compacted only when
	// a listing runs into their tombstones (deadRows).
	maxBursts = 256
	// maxBytesPerDelete bounds the bytes that a compaction may rewrite per deleted row, so that a few thousand deletes
	// scattered over a large bucket trigger no compaction.
	maxBytesPerDelete = 8 << 10
)

// massDeletes compacts a bucket's key range after a burst of deletes, so that the first listing need not skip the
// tombstones.
type massDeletes struct {
	dead *deadRows
	disk *disk
	gap  time.Duration
	life context.Context
	end  context.CancelFunc
	// deleted counts the deleted rows of all tables, for collecting, which runs watchGarbage.
	deleted    atomic.Uint64
	collecting sync.WaitGroup

	mu sync.Mutex
	// bursts holds the current bursts of deletes, keyed by table and bucket.
	bursts map[string]*burst
	// watched is true while the watch goroutine is running.
	watched bool
	running sync.WaitGroup
}

// burst is the deletes in one table and bucket that have followed each other closely.
type burst struct {
	first, last []byte
	rows        uint64
	latest      time.Time
}

func newMassDeletes(dead *deadRows, disk *disk) *massDeletes {
	d := &massDeletes{dead: dead, disk: disk, gap: burstGap, bursts: map[string]*burst{}}
	d.life, d.end = context.WithCancel(context.Background())
	if !dead.stopped {
		d.collecting.Go(func() { d.watchGarbage(garbagePause, d.compactAll) })
	}
	return d
}

// noteWrite adds the deletes of a committed batch to the tracked bursts.
func (d *massDeletes) noteWrite(sorted []state.Mutation) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var now time.Time
	for _, m := range sorted {
		if m.Delete {
			d.deleted.Add(1)
		}
		if !m.Delete || !state.IsListed(m.Key) {
			continue
		}
		if now.IsZero() {
			now = time.Now()
		}
		b := d.findBurst(m.Key, now)
		if b == nil {
			return
		}
		if b.add(m.Key, now); b.rows > maxDeadRows && !d.watched && d.life.Err() == nil {
			d.watched = true
			d.running.Go(d.watch)
		}
	}
}

// findBurst returns the burst of deletes for the key's table and bucket, creating it if needed. It returns nil if too
// many bursts are tracked.
func (d *massDeletes) findBurst(key []byte, now time.Time) *burst {
	group, _, _ := bytes.Cut(key, []byte{0})
	isTrifle := func(_ string, b *burst) bool { return b.rows <= maxDeadRows && now.Sub(b.latest) > d.gap }
	if b := d.bursts[string(group)]; b != nil {
		if isTrifle("", b) {
			b.rows = 0
		}
		return b
	}
	if len(d.bursts) == maxBursts {
		if maps.DeleteFunc(d.bursts, isTrifle); len(d.bursts) == maxBursts {
			return nil
		}
	}
	b := &burst{}
	d.bursts[string(group)] = b
	return b
}

func (b *burst) add(key []byte, now time.Time) {
	if b.rows == 0 || bytes.Compare(key, b.first) < 0 {
		b.first = append(b.first[:0], key...)
	}
	if b.rows == 0 || bytes.Compare(key, b.last) > 0 {
		b.last = append(b.last[:0], key...)
	}
	b.rows, b.latest = b.rows+1, now
}

// watch compacts the key range of each large burst of deletes once the burst has ended. It returns when no large burst
// remains.
func (d *massDeletes) watch() {
	for pause := d.gap / 2; sleep.For(d.life, pause); {
		ended, goesOn := d.takeEnded()
		if !goesOn {
			return
		}
		begun := time.Now()
		for _, b := range ended {
			upper := append(b.last, 0)
			if size, err := d.dead.db.EstimateDiskUsage(b.first, upper); err == nil && size <= b.rows*maxBytesPerDelete {
				d.dead.compact(d.life, b.first, upper)
			}
		}
		pause = max(d.gap/2, pauseFactor*time.Since(begun))
	}
}

// takeEnded removes and returns the large bursts of deletes that have ended. goesOn is false if there was no large
// burst at all, and the watch goroutine must then exit.
func (d *massDeletes) takeEnded() (ended []*burst, goesOn bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watched = false
	for group, b := range d.bursts {
		if b.rows <= maxDeadRows {
			continue
		}
		if d.watched = true; time.Since(b.latest) > d.gap {
			ended = append(ended, b)
			delete(d.bursts, group)
		}
	}
	return ended, d.watched
}

// stop must be called before the database is closed.
func (d *massDeletes) stop() {
	d.mu.Lock()
	d.end()
	d.mu.Unlock()
	d.running.Wait()
	d.collecting.Wait()
}
