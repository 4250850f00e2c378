package snapshots

import (
	"os"
	"path/filepath"
)

// ListReadable returns the finished snapshots in dir whose description can be read, the newest first. It writes nothing.
func ListReadable(dir string) []Snapshot {
	var s Store
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if one, err := readMeta(filepath.Join(dir, e.Name())); err == nil {
			s.known = append(s.known, one)
		}
	}
	s.sortKnown()
	return s.known
}
