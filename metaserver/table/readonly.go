package table

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// unlocked is the file system of a read-only table. Pebble would open its lock file for writing even then.
type unlocked struct{ vfs.FS }

// Lock implements vfs.FS.
func (unlocked) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Unwrap implements vfs.FS.
func (u unlocked) Unwrap() vfs.FS { return u.FS }
