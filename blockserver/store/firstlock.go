package store

import (
	"context"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Every disk remembers since which version the cluster has had object lock, as one line of text. Metadata that is
// restored from an earlier backup learns from this that some blocks may belong to locked versions.
const (
	nameFirstLock    = dirData + "/ashlar-object-lock"
	maxFirstLockSize = 64
)

// FirstLock returns the earliest version that SetFirstLock has stored on any disk; zero if there is none.
func (s *Store) FirstLock() protocol.Version {
	if v := s.firstLock.Load(); v != nil {
		return *v
	}
	return protocol.Version{}
}

// readFirstLock is called when the disks are open. If a file is damaged, the leader sends the version again.
func (s *Store) readFirstLock() {
	for _, d := range s.disks {
		text, _ := d.readFile(nameFirstLock, maxFirstLockSize)
		v, err := protocol.ParseVersion(strings.TrimSpace(string(text)))
		if known := s.FirstLock(); err == nil && (known.IsZero() || v.Less(known)) {
			s.firstLock.Store(&v)
		}
	}
}

// SetFirstLock stores v on every disk that works, unless the store has such a version already.
func (s *Store) SetFirstLock(ctx context.Context, v protocol.Version) error {
	if v.IsZero() {
		return protocol.Errorf(protocol.InvalidArgument, "the version of the first object lock is missing")
	}
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	s.manifests.Lock()
	defer s.manifests.Unlock()
	if !s.FirstLock().IsZero() {
		return nil
	}
	err := s.replaceOnAllDisks(nameFirstLock, []byte(v.String()+"\n"))
	if err == nil {
		s.firstLock.Store(&v)
	}
	return err
}
