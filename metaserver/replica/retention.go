package replica

import (
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/catchup"
)

// Raft shortens the log after each snapshot, whatever a follower still needs. One that took longer than that to receive
// its snapshot would get the next one, for ever. So a leader keeps the entries that a member needs:
//
//   - for a member that responds, as long as they fit into the log's share of the disk;
//   - for an absent one, as long as they are also smaller than a snapshot, which is then the faster way.
const (
	// defaultSmallLog is the size up to which entries are worth keeping, even if the state is smaller.
	defaultSmallLog = 64 << 20
	// A snapshot below smallSnapshot bytes costs so little that no entries are kept for absent members.
	smallSnapshot = 4 << 20
	// Snapshots are replaced early if they pin obsolete tables of 1/pinnedShare of the state, and at least leastPinned bytes.
	pinnedShare, leastPinned = 4, 4 << 20
	// settlePaces, times Config.Pace, is how long the table's files must stay the same before that.
	settlePaces = 5
)

// logLimit returns how many bytes a log of this size may keep for other members: its share of the disk, and at most
// half of the space that it could take without touching the reserve.
func (s space) logLimit(size uint64) uint64 {
	usable := size + s.free
	return min(s.total/logShare, (usable-min(usable, s.reserve()))/2)
}

// countEntries returns how many entries of the log's mean size fit into limit bytes, or the maximum if all do.
func (r *Replica) countEntries(limit uint64) uint64 {
	first, _ := r.logs.FirstIndex()
	last, _ := r.logs.LastIndex()
	size := uint64(r.logs.Size())
	if size <= limit {
		return math.MaxUint64
	}
	return uint64(float64(last-first+1) * float64(limit) / float64(size))
}

// usefulLogSize returns the size above which a snapshot is cheaper than the log.
func (r *Replica) usefulLogSize() uint64 {
	newest, _ := r.snapshots.Newest()
	return max(uint64(newest.Size), r.cfg.smallLog)
}

// limitCompaction returns the last entry up to through that no member is waiting for.
func (r *Replica) limitCompaction(through uint64) uint64 {
	limit := r.usefulLogSize()
	if now := r.watcher.room.now.Load(); now != nil {
		limit = now.logLimit
	}
	forPresent, forAbsent := r.countEntries(limit), r.countEntries(min(limit, r.usefulLogSize()))
	if newest, _ := r.snapshots.Newest(); newest.Size < smallSnapshot {
		forAbsent = 0
	}
	first, _ := r.logs.FirstIndex()
	last, _ := r.logs.LastIndex()
	r.visitFollowers(func(_ raft.Server, m *catchup.Member) {
		most := forPresent
		if m.IsAbsent {
			most = forAbsent
		}
		if m.Has+1 >= first && last-min(m.Has, last) <= most {
			// Raft also reads the member's last entry, for its term.
			through = min(through, max(m.Has, 1)-1)
		}
	})
	return through
}

// retainingLog is the log as raft gets it.
type retainingLog struct{ failStopLog }

// DeleteRange keeps the entries that members need. Only a leader has such members, and it deletes only to compact.
func (l retainingLog) DeleteRange(low, high uint64) error {
	return l.Store.DeleteRange(low, l.r.limitCompaction(high))
}

// leftovers is the state of hasLeftovers. Only the goroutine that has locked room.measuring uses it.
type leftovers struct {
	looked time.Time
	// changed is when the table's files had last changed at that look, and cleared when they last had no leftovers.
	changed, cleared time.Time
}

// hasLeftovers reports whether a snapshot would free much space, although no writes call for one: after a large delete,
// or when a member no longer needs a long log. trailing entries would stay.
func (r *Replica) hasLeftovers(trailing uint64) bool {
	w := &r.watcher.room.leftovers
	if time.Since(w.looked) < settlePaces*r.cfg.Pace {
		return false
	}
	w.looked = time.Now()
	name, _ := r.folder.currentName()
	dir := filepath.Join(r.folder.dir, name)
	info, err := os.Stat(dir)
	if err != nil || name == "" {
		return false
	}
	if !info.ModTime().Equal(w.changed) {
		w.changed = info.ModTime()
		return false
	}
	first, _ := r.logs.FirstIndex()
	applied, _ := r.progress.read()
	through := r.limitCompaction(applied - min(applied, trailing))
	if first > 0 && through-min(through, first) > r.countEntries(r.cfg.smallLog) {
		return true
	}
	if w.cleared.Equal(w.changed) {
		return false
	}
	newest, _ := r.snapshots.Newest()
	if r.snapshots.PinnedSize(dir) > max(newest.Size/pinnedShare, leastPinned) {
		return true
	}
	w.cleared = w.changed
	return false
}
