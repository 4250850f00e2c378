package replica

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
)

// scrubRetry, times Config.Pace, is the pause after a failed attempt, as on a full disk.
const scrubRetry = 10

// scrub replaces applied entries and snapshots that turn out to be damaged while raft runs (repair.go).
type scrub struct {
	// running is held during an attempt, and for ever after Close. It guards failed.
	running sync.Mutex
	failed  time.Time
	// refused is set when a snapshot could not be read, or its receiver has refused it.
	refused atomic.Bool

	mu sync.Mutex
	// through is the last entry to delete, or 0. cause is nil if the entries are only suspected.
	through uint64
	cause   error
}

func (s *scrub) dropThrough(index uint64, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through, s.cause = max(s.through, index), cmp.Or(cause, s.cause)
}

func (s *scrub) pending() (through uint64, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.through, s.cause
}

func (s *scrub) noteDropped(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.through <= index {
		s.through, s.cause = 0, nil
	}
}

// excuseDamage reports whether raft can do without the entry at index, and then has it deleted. After a start, raft
// reads again what the table has applied before. The last entry says how far the log reaches (lastEntry).
func (r *Replica) excuseDamage(index uint64, cause error) bool {
	newest, _ := r.snapshots.Newest()
	last, _ := r.logs.LastIndex()
	if !r.joined.Load() || r.cfg.ReadOnly || index == last || index > max(newest.Index, r.raftNode().AppliedIndex()) {
		return false
	}
	r.watcher.scrub.dropThrough(index, cause)
	return true
}

func (r *Replica) watchDamage() {
	s := &r.watcher.scrub
	through, _ := s.pending()
	if through == 0 && !s.refused.Load() || !r.joined.Load() || !s.running.TryLock() {
		return
	}
	go func() {
		defer s.running.Unlock()
		if time.Since(s.failed) < scrubRetry*r.cfg.Pace {
			return
		}
		if err := errors.Join(r.compactPastDamage(), r.checkSentSnapshot()); err != nil && r.checkServing() == nil {
			s.failed = time.Now()
			r.cfg.Logger.Warn("damaged metadata is not replaced yet; will try again", "error", err)
		}
	}()
}

func (r *Replica) compactPastDamage() error {
	through, cause := r.watcher.scrub.pending()
	if through == 0 {
		return nil
	}
	if err := r.Snapshot(); err != nil {
		return errors.Join(cause, err)
	}
	if newest, _ := r.snapshots.Newest(); newest.Index < through {
		return fmt.Errorf("no snapshot covers entry %d yet", through)
	}
	if err := r.logs.DeleteRange(0, through); err != nil {
		return err
	}
	r.watcher.scrub.noteDropped(through)
	if cause != nil {
		r.reportRepair(cause)
	}
	return nil
}

// checkSentSnapshot replaces the newest snapshot if it is damaged. If the new one is damaged too, so is the table.
func (r *Replica) checkSentSnapshot() error {
	if !r.watcher.scrub.refused.Swap(false) {
		return nil
	}
	old, cause := r.snapshots.CheckNewest()
	if metadamage.Of(cause) == nil {
		return nil
	}
	if err := r.Snapshot(); err != nil {
		return errors.Join(cause, err)
	}
	id, err := r.snapshots.CheckNewest()
	if damage := metadamage.Of(err); damage != nil && id != old {
		r.fail(metadamage.New(metadamage.Table, r.folder.dir, damage.Err))
	}
	if err == nil {
		r.reportRepair(cause)
	}
	return err
}

// checkTables reads all table files in dir.
func (r *Replica) checkTables(dir string) error { return table.CheckFiles(dir, r.cfg.Key, r.ended) }

// checkCheckpoint opens a snapshot's table, and writes nothing.
func (r *Replica) checkCheckpoint(dir string, stateIndex uint64) error {
	t, err := table.OpenPebble(table.PebbleConfig{Dir: dir, Key: r.cfg.Key, ReadOnly: true, CacheBytes: checkCacheBytes})
	if err != nil {
		return err
	}
	row, err := state.ClusterRow(t)
	if err == nil && row.GetAppliedIndex() != stateIndex {
		err = fmt.Errorf("its table ends at entry %d instead of %d", row.GetAppliedIndex(), stateIndex)
	}
	return cmp.Or(err, t.Close())
}

// checkCacheBytes is small, because checkCheckpoint reads one row.
const checkCacheBytes = 4 << 20
