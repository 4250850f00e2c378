package segments

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// segmentBytes is the size at which a segment file is full and a new one is started.
	segmentBytes = 8 << 20
	// growBytes is how many zeros are written after the entries when a file becomes longer.
	growBytes = 1 << 20
	// eagerSegments is how many of the newest segments Open reads in any case.
	eagerSegments = 8
	suffix        = ".log"
	// unfinished is the name suffix of a segment file that is still being created.
	unfinished = ".new"
	// oldestMark is the name suffix of the marker file that names the oldest live segment.
	oldestMark = ".oldest"
)

// Config holds the parameters of Open.
type Config struct {
	// Dir is the folder of the segments. Open makes it.
	Dir string
	// Newest is what SetNewest has stored last; 0 if the log is empty.
	Newest uint64
	// SetNewest durably stores the first log index of the newest segment. Open deletes any newer segment files.
	SetNewest func(first uint64) error
	// NoSync turns off all syncs. It is for tests and measurements only.
	NoSync bool
	// ReadOnly makes Open ignore what it would delete or repair. Such a log must not be written.
	ReadOnly bool
	// AllowDamage makes Open accept damaged entries, if it can tell where the log ends. Reading one is Corrupt.
	// Old segments are then read only at their first use, so that a long log opens quickly.
	AllowDamage bool

	// With these fields, tests make small files.
	segmentBytes, growBytes int64
}

// Log is a raft.LogStore. It may be read by many goroutines, and written by one at a time.
type Log struct {
	cfg Config
	// mark is the path of the marker file that names the oldest live segment; "" if there is none. Only the writer uses
	// it.
	mark string

	// mu guards the fields below, also those of segments, against readers.
	mu       sync.RWMutex
	segments []*segment // the oldest first
	// first is the oldest entry that was not deleted. Older ones may still be in its segment, and reappear after a
	// restart.
	first uint64
}

var _ raft.LogStore = (*Log)(nil)

// Open opens the log in a folder. A log that has lost synced entries is Corrupt.
func Open(cfg Config) (*Log, error) {
	if cfg.segmentBytes == 0 {
		cfg.segmentBytes, cfg.growBytes = segmentBytes, growBytes
	}
	l := &Log{cfg: cfg}
	if err := durablefile.MakeDir(cfg.Dir); err != nil {
		return nil, err
	}
	found, err := l.list()
	if err != nil {
		return nil, err
	}
	for i, first := range found {
		next := uint64(0)
		if i+1 < len(found) {
			next = found[i+1]
		}
		s, err := l.open(first, next)
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.segments = append(l.segments, s)
		if cfg.AllowDamage && i < len(found)-eagerSegments {
			continue
		}
		if err := s.load(); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	if len(found) > 0 {
		l.first = found[0]
	}
	return l, nil
}

// list returns the first log index of each segment, in ascending order. It deletes unfinished segments, segments
// outside the recorded range from oldest to newest, and outdated marker files.
func (l *Log) list() (found []uint64, err error) {
	entries, err := os.ReadDir(l.cfg.Dir)
	if err != nil {
		return nil, err
	}
	var unused []string
	var oldest uint64
	for _, e := range slices.Backward(entries) { // a mark comes before the segments below it
		path := filepath.Join(l.cfg.Dir, e.Name())
		digits, _, _ := strings.Cut(e.Name(), ".")
		first, err := strconv.ParseUint(digits, 10, 64)
		isNeeded := oldest <= first && first <= l.cfg.Newest
		switch name := e.Name(); {
		case err != nil:
		case name == nameOf(first) && isNeeded:
			found = append(found, first)
		case name == markOf(first) && isNeeded:
			oldest, l.mark = first, path
		case name == nameOf(first), name == markOf(first), name == nameOf(first)+unfinished:
			unused = append(unused, path)
		}
	}
	slices.Reverse(found)
	// Newest may be what is damaged, so nothing is deleted before this check.
	if l.cfg.Newest != 0 && !slices.Contains(found, l.cfg.Newest) {
		return nil, protocol.Errorf(protocol.Corrupt, "%s is missing", protocol.Quote(filepath.Join(l.cfg.Dir, nameOf(l.cfg.Newest))))
	}
	if l.cfg.ReadOnly {
		return found, nil
	}
	if l.mark != "" && len(unused) > 0 {
		// A killed process may have created the marker file without syncing it.
		if err := l.syncFolder(); err != nil {
			return nil, err
		}
	}
	return found, l.remove(unused)
}

// remove deletes files durably.
func (l *Log) remove(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return l.syncFolder()
}

func (l *Log) syncFolder() error {
	return l.syncFile(func() error { return durablefile.SyncDir(l.cfg.Dir) })
}

func (l *Log) syncFile(sync func() error) error {
	if l.cfg.NoSync {
		return nil
	}
	return sync()
}

// newest returns the newest segment; nil if there is none.
func (l *Log) newest() *segment {
	if len(l.segments) == 0 {
		return nil
	}
	return l.segments[len(l.segments)-1]
}

// bounds returns the first and the last entry; 0 and 0 if there is none.
func (l *Log) bounds() (first, last uint64) {
	if s := l.newest(); s != nil && s.last() >= l.first {
		return l.first, s.last()
	}
	return 0, 0
}

// FirstIndex returns the first entry's index; 0 if there is none.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	first, _ := l.bounds()
	return first, nil
}

// LastIndex returns the last entry's index; 0 if there is none.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	_, last := l.bounds()
	return last, nil
}

// GetLog reads the entry at index, or returns raft.ErrLogNotFound.
func (l *Log) GetLog(index uint64, out *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if first, last := l.bounds(); index == 0 || index < first || index > last {
		return raft.ErrLogNotFound
	}
	after := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].first > index })
	return l.segments[after-1].read(index, out)
}

// StoreLog appends one entry durably.
func (l *Log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs appends consecutive entries durably. After any error except a failed fsync, it may be retried with the same
// entries.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	next := logs[0].Index
	_, last := l.bounds()
	if last != 0 && next != last+1 {
		return fmt.Errorf("entry %d must not follow entry %d", next, last)
	}
	if last == 0 && len(l.segments) > 0 && l.newest().last()+1 != next {
		if err := l.clear(); err != nil {
			return err
		}
	}
	s := l.newest()
	if s == nil || s.end >= l.cfg.segmentBytes {
		var err error
		if s, err = l.begin(next); err != nil {
			return err
		}
	}
	return l.append(s, logs)
}

// begin makes the next segment.
func (l *Log) begin(first uint64) (*segment, error) {
	s, err := l.create(first)
	if err == nil {
		err = l.cfg.SetNewest(first)
	}
	if err != nil {
		if s.file != nil {
			err = errors.Join(err, s.file.Close())
		}
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segments) == 0 {
		l.first = first
	}
	l.segments = append(l.segments, s)
	return s, nil
}

// DeleteRange deletes entries at the beginning or at the end of the log.
func (l *Log) DeleteRange(low, high uint64) error {
	first, last := l.bounds()
	switch {
	case last == 0 || high < first || low > last:
		return nil
	case low <= first && high >= last:
		return l.clear()
	case low <= first:
		return l.deleteBefore(high + 1)
	case high >= last:
		return l.deleteFrom(low)
	default:
		return fmt.Errorf("entries %d to %d are in the middle of %d to %d", low, high, first, last)
	}
}

// clear deletes the whole log.
func (l *Log) clear() error {
	if err := l.cfg.SetNewest(0); err != nil {
		return err
	}
	paths, err := l.detach(0, len(l.segments))
	return errors.Join(err, l.remove(append(paths, l.replaceMark("")...)))
}

// deleteBefore deletes the segments that have only entries before index. The last of them is renamed to become the
// marker file that names the oldest live segment, so that no new file is needed on a full disk.
func (l *Log) deleteBefore(index uint64) error {
	n := 0
	for n < len(l.segments)-1 && l.segments[n+1].first <= index {
		n++
	}
	mark := filepath.Join(l.cfg.Dir, markOf(l.segments[n].first))
	if n > 0 {
		if err := os.Rename(l.segments[n-1].path, mark); err != nil {
			return err
		}
		if err := l.syncFolder(); err != nil {
			return err
		}
	}
	l.mu.Lock()
	l.first = index
	l.mu.Unlock()
	if n == 0 {
		return nil
	}
	paths, err := l.detach(0, n)
	return errors.Join(err, os.Truncate(mark, 0), l.remove(append(paths[:n-1], l.replaceMark(mark)...)))
}

// replaceMark records the path of the marker file, and returns the previous path, if there was one.
func (l *Log) replaceMark(path string) (outdated []string) {
	if l.mark != "" {
		outdated = []string{l.mark}
	}
	l.mark = path
	return outdated
}

// deleteFrom deletes the entry at index and all later ones. At least one entry stays.
func (l *Log) deleteFrom(index uint64) error {
	n := len(l.segments)
	for l.segments[n-1].first >= index {
		n--
	}
	s := l.segments[n-1]
	if err := s.load(); err != nil {
		return err
	}
	if n < len(l.segments) {
		if err := l.cfg.SetNewest(s.first); err != nil {
			return err
		}
		paths, err := l.detach(n, len(l.segments))
		if err = errors.Join(err, l.remove(paths)); err != nil {
			return err
		}
	}
	keep := index - s.first
	if keep == uint64(len(s.places)) {
		return nil
	}
	content := make([]byte, s.places[keep])
	if _, err := s.file.ReadAt(content, 0); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.replace(s, content); err != nil {
		return err
	}
	s.places = s.places[:keep:keep]
	return nil
}

// detach takes the segments from low to before high out of the log, closes their files and
// returns their paths.
func (l *Log) detach(low, high int) (paths []string, err error) {
	l.mu.Lock()
	dropped := l.segments[low:high]
	l.segments = slices.Concat(l.segments[:low], l.segments[high:])
	l.mu.Unlock()
	for _, s := range dropped {
		paths = append(paths, s.path)
		err = errors.Join(err, s.file.Close())
	}
	return paths, err
}

// Size returns the size of all files in bytes.
func (l *Log) Size() (size int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segments {
		size += s.size
	}
	return size
}

// Close closes the files.
func (l *Log) Close() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		err = errors.Join(err, s.file.Close())
	}
	l.segments = nil
	return err
}
