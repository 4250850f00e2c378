package bundle

import (
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// WriteFile replaces dir/name durably and atomically.
//
// Deprecated: it has nothing to do with snapshots, and only serves existing programs.
func WriteFile(dir, name string, b []byte) error {
	return durablefile.Replace(filepath.Join(dir, name), b)
}

// MakeDir makes a folder and its missing parents, and makes all their names durable.
//
// Deprecated: it has nothing to do with snapshots, and only serves existing programs.
func MakeDir(dir string) error { return durablefile.MakeDir(dir) }

// SyncDir makes a folder's names durable.
//
// Deprecated: it has nothing to do with snapshots, and only serves existing programs.
func SyncDir(dir string) error { return durablefile.SyncDir(dir) }
