package readonly

import (
	"errors"
	"os"
	"syscall"
)

// IsFile reports whether an existing file is on a read-only file system. It writes nothing, so an idle disk can spin
// down. The mount flags would not do: ext4 keeps them when it stops writing after an error.
func IsFile(path string) bool {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, syscall.EROFS)
}
