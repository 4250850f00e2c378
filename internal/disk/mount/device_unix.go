//go:build unix

package mount

import (
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// isOnOwnDevice recognizes a mount by its device number. It does not recognize a bind mount
// from the same file system.
func isOnOwnDevice(dir string) (bool, error) {
	var here, above unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &here), unix.Stat(filepath.Dir(dir), &above)); err != nil {
		return false, err
	}
	return here.Dev != above.Dev || here.Ino == above.Ino, nil
}
