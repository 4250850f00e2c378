package snapshots

import (
	"os"
	"slices"
)

// PinnedSize returns the bytes of the tables that the Keep newest snapshots have, and the state in dir has deleted. As
// many new snapshots would free them.
func (s *Store) PinnedSize(dir string) (size int64) {
	s.mu.Lock()
	newest := slices.Clone(s.known[:min(len(s.known), Keep)])
	s.mu.Unlock()
	live, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	isCounted := map[string]bool{}
	for _, e := range live {
		isCounted[e.Name()] = true
	}
	for _, one := range newest {
		entries, _ := os.ReadDir(one.CheckpointDir())
		for _, e := range entries {
			if isCounted[e.Name()] || !tableName.MatchString(e.Name()) {
				continue
			}
			isCounted[e.Name()] = true
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
	}
	return size
}
