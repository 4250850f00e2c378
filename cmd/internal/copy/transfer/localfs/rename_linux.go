package localfs

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// renameToFree renames a file only if the new name is free.
func renameToFree(root *os.Root, aside, local string) error {
	dir, err := root.Open(filepath.Dir(local))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := unix.Renameat2(int(dir.Fd()), filepath.Base(aside), int(dir.Fd()), filepath.Base(local), unix.RENAME_NOREPLACE); err != nil {
		return &os.LinkError{Op: "rename", Old: aside, New: local, Err: err}
	}
	return nil
}
