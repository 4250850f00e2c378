package snapshots

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
)

// damaged is a snapshot that Open has left out (Config.AllowDamage).
type damaged struct {
	dir string
	err error
}

// Damage returns the last entry of the newest snapshot that Open has left out, and the reason; 0 and nil if there is none.
func (s *Store) Damage() (index uint64, err error) {
	if len(s.damaged) == 0 {
		return 0, nil
	}
	newest := s.damaged[len(s.damaged)-1]
	_, _ = fmt.Sscanf(filepath.Base(newest.dir), "%d-", &index)
	return index, newest.err
}

// RemoveDamaged deletes the snapshots that Open has left out. It must be called before a snapshot is added.
func (s *Store) RemoveDamaged() error {
	for ; len(s.damaged) > 0; s.damaged = s.damaged[1:] {
		dead := s.ScratchPath()
		if err := durablefile.Rename(s.damaged[0].dir, dead); err != nil {
			return err
		}
		_ = os.RemoveAll(dead) // the next start tries again
	}
	return nil
}

func (s *Store) checkTables(dir string) error {
	if s.cfg.CheckTables == nil {
		return nil
	}
	return s.cfg.CheckTables(dir)
}

// CheckNewest calls Config.CheckTables and Config.Check for the newest snapshot, if there is one, and returns its id.
func (s *Store) CheckNewest() (id string, err error) {
	s.mu.Lock()
	one, ok := s.Newest()
	s.readers[one.ID]++
	s.mu.Unlock()
	defer s.release(one.ID)
	if !ok {
		return "", nil
	}
	size, err := s.filesOf(one).Size()
	if err == nil && size != one.Size {
		err = fmt.Errorf("it has %d bytes instead of %d", size, one.Size)
	}
	if err == nil {
		err = s.checkTables(one.CheckpointDir())
	}
	if err == nil && s.cfg.Check != nil {
		err = s.cfg.Check(one.CheckpointDir(), one.StateIndex)
	}
	return one.ID, metadamage.Classify(metadamage.Snapshot, one.dir, err)
}
