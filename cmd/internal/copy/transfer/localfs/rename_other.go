//go:build !linux

package localfs

import (
	"errors"
	"os"
)

// renameToFree always fails, because only Linux has a non-overwriting rename for all file systems.
func renameToFree(*os.Root, string, string) error { return errors.ErrUnsupported }
