package logstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/metadamage"
)

// errBroken means that a write would break the order of the log.
var errBroken = errors.New("broken order")

// FirstIndex returns the first entry's index; 0 if there is none.
func (s *Store) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.first, nil
}

// LastIndex returns the last entry's index; 0 if there is none.
func (s *Store) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last, nil
}

// LastPosition returns the last entry of the log, or that of the snapshot if the log is empty. It does not read the disk.
func (s *Store) LastPosition() (index, term uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.last == 0 {
		return s.snapshot.index, s.snapshot.term
	}
	return s.last, s.lastTerm
}

// SetSnapshot records the index and term of the newest snapshot's last entry, for GetLog and for the check against gaps
// in the log. A lower index than before is ignored.
func (s *Store) SetSnapshot(index, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index >= s.snapshot.index {
		s.snapshot = position{index, term}
	}
}

// GetLog reads the entry at index, or returns raft.ErrLogNotFound. For the newest snapshot's last entry it always
// returns the index and term, even after that entry was compacted. Raft needs no other field of that entry, except at
// index 1, where replication begins.
func (s *Store) GetLog(index uint64, out *raft.Log) error {
	if err := s.checkHealthy(); err != nil {
		return err
	}
	s.mu.RLock()
	cached, snapshot := s.cache[index%cacheEntries], s.snapshot
	s.mu.RUnlock()
	if cached != nil && cached.Index == index {
		*out = *cached
		return nil
	}
	err := s.read(index, out)
	switch {
	case err == nil:
		return nil
	case metadamage.Of(err) != nil && s.cfg.Excuse != nil && s.cfg.Excuse(index, err):
		return err
	case !errors.Is(err, raft.ErrLogNotFound):
		return s.fail("read", err)
	case index == snapshot.index && index > 1:
		*out = raft.Log{Index: snapshot.index, Term: snapshot.term, Type: raft.LogNoop}
		return nil
	default:
		return err
	}
}

// Relation says how the log relates to a snapshot.
type Relation int

// The possible results of comparing the Raft log with a snapshot.
const (
	// Same: the log has the snapshot's last entry. Then it also has the same entries before
	// it, by raft's log matching property. Or the log begins after the snapshot.
	Same Relation = iota
	// Shorter means that the log ends before the snapshot's last entry, so it may have diverged from the snapshot.
	Shorter
	// Another means that the log has a different entry at the snapshot's last index, so it has diverged at or before
	// that index.
	Another
)

// CompareWithSnapshot compares the log with a snapshot that ends with the entry at index.
func (s *Store) CompareWithSnapshot(index, term uint64) (Relation, error) {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	switch {
	case last < index:
		return Shorter, nil
	case first > index:
		return Same, nil
	}
	have, err := s.termOnDisk(index)
	if err != nil {
		return Same, s.fail("read", err)
	}
	if have != term {
		return Another, nil
	}
	return Same, nil
}

// Clear removes every entry.
func (s *Store) Clear() error {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	return s.DeleteRange(first, last)
}

// StoreLog appends one entry, as StoreLogs does.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries durably, in one transaction. Their indexes must continue the log without a gap.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	defer s.beginWrite()()
	if err := s.checkHealthy(); err != nil || len(logs) == 0 {
		return err
	}
	if err := s.clearBeforeHole(logs[0].Index); err != nil {
		return err
	}
	if err := s.checkOrder(logs); err != nil {
		return s.fail("append", err)
	}
	began := time.Now()
	if err := s.disk.StoreLogs(logs); err != nil {
		return s.fail("append", err)
	}
	s.times.add(time.Since(began))
	s.noteAppended(logs)
	return nil
}

// clearBeforeHole deletes the whole log if it ends before the newest snapshot and the new
// entries begin right after that snapshot.
func (s *Store) clearBeforeHole(next uint64) error {
	s.mu.RLock()
	first, last, snapshot := s.first, s.last, s.snapshot.index
	s.mu.RUnlock()
	if last == 0 || last >= snapshot || next != snapshot+1 {
		return nil
	}
	return s.deleteRange(first, last)
}

func (s *Store) checkOrder(logs []*raft.Log) error {
	s.mu.RLock()
	last, term, snapshot := s.last, s.lastTerm, s.snapshot
	s.mu.RUnlock()
	if last == 0 {
		last, term = snapshot.index, snapshot.term
		if logs[0].Index == 1 {
			last, term = 0, 0
		}
	}
	for _, l := range logs {
		if l.Index != last+1 || l.Term < term {
			return fmt.Errorf("%w: entry %d of term %d after entry %d of term %d", errBroken, l.Index, l.Term, last, term)
		}
		last, term = l.Index, l.Term
	}
	return nil
}

func (s *Store) noteAppended(logs []*raft.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == 0 {
		s.first = logs[0].Index
	}
	for _, l := range logs {
		s.cache[l.Index%cacheEntries] = l
	}
	end := logs[len(logs)-1]
	s.last, s.lastTerm = end.Index, end.Term
}

// DeleteRange deletes entries at the beginning, to compact the log, or at the end, because
// they conflict with the leader's.
func (s *Store) DeleteRange(low, high uint64) error {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	isCompaction := low <= first && high < last
	for end := first + maxCompaction; isCompaction && end < high; end += maxCompaction {
		if err := s.deleteAtOnce(low, end); err != nil {
			return err
		}
	}
	return s.deleteAtOnce(low, high)
}

// maxCompaction bounds the entries that a compaction deletes in one write, so that appends go on while a long log leaves.
const maxCompaction = 16384

func (s *Store) deleteAtOnce(low, high uint64) error {
	defer s.beginWrite()()
	if err := s.checkHealthy(); err != nil {
		return err
	}
	return s.deleteRange(low, high)
}

func (s *Store) deleteRange(low, high uint64) error {
	s.mu.RLock()
	first, last, term := s.first, s.last, s.lastTerm
	s.mu.RUnlock()
	if last == 0 || high < first || low > last {
		return nil
	}
	if low > first && high < last {
		return s.fail("delete", fmt.Errorf("%w: %d to %d out of the middle of %d to %d", errBroken, low, high, first, last))
	}
	if err := s.disk.DeleteRange(low, high); err != nil {
		return s.fail("delete", err)
	}
	var err error
	switch {
	case low <= first && high >= last:
		first, last, term = 0, 0, 0
	case low <= first:
		first = high + 1
	default:
		last = low - 1
		term, err = s.termOnDisk(last)
	}
	if err != nil {
		return s.fail("delete", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.first, s.last, s.lastTerm = first, last, term
	for i, l := range s.cache {
		if l != nil && (l.Index < first || l.Index > last) {
			s.cache[i] = nil
		}
	}
	return nil
}
