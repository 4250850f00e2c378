//go:build !linux

package syncfs

import (
	"errors"
	"os"
)

// IsReliable reports false, because this platform has no sync of a whole file system that reports write errors.
func IsReliable(*os.File) bool { return false }

// Sync returns errors.ErrUnsupported.
func Sync(*os.File) error { return errors.ErrUnsupported }
