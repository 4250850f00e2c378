package logstore

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// FindDamage reads the log backwards, and returns the last entry that cannot be read, with the reason; 0 and nil if
// there is none. The store stays usable. Nothing may be written meanwhile.
func (s *Store) FindDamage() (index uint64, err error) { return s.FindDamageFrom(0) }

// FindDamageFrom is FindDamage without the entries before from.
func (s *Store) FindDamageFrom(from uint64) (index uint64, err error) {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	for index = last; index >= max(first, from, 1); index-- {
		if err := s.readStored(index, &raft.Log{}); err != nil {
			return index, err
		}
	}
	return 0, nil
}

// isInvalidFile reports whether Open has failed because of what the files contain. bbolt hides the errno of some other
// failures, and has no typed error for a truncated file.
func isInvalidFile(err error) bool {
	return protocol.KindOf(err) == protocol.Corrupt || strings.Contains(err.Error(), "file size too small") ||
		errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch)
}

// readStored reads an entry that the disk must have.
func (s *Store) readStored(index uint64, out *raft.Log) error {
	err := s.disk.GetLog(index, out)
	if errors.Is(err, raft.ErrLogNotFound) {
		err = errors.New("it is missing")
	}
	return s.entryError(index, err)
}

func (s *Store) entryError(index uint64, err error) error {
	if err == nil {
		return nil
	}
	path := s.cfg.Path
	if s.segments != nil {
		path = s.cfg.Segments
	}
	return metadamage.Classify(metadamage.Log, path, fmt.Errorf("entry %d: %w", index, err))
}

// read returns raft.ErrLogNotFound only for an entry outside the log.
func (s *Store) read(index uint64, out *raft.Log) error {
	err := s.disk.GetLog(index, out)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return s.entryError(index, err)
	}
	if !s.contains(index) {
		return err
	}
	// A write changes the disk before the bounds.
	s.write.Lock()
	defer s.write.Unlock()
	if !s.contains(index) {
		return err
	}
	return s.readStored(index, out)
}

func (s *Store) contains(index uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return index > 0 && s.first <= index && index <= s.last
}
