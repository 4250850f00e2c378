//go:build !linux

package localfs

import (
	"errors"
	"os"
)

// renameToFree always fails, because only Linux has such a call for all file systems.
func renameToFree(*os.Root, string, string) error { return errors.ErrUnsupported }
