package localfs

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

var thisSystem = windowsPrecision

func hasHoles(fs.FileInfo) bool { return false }

// fileID identifies a file, however its name is spelled.
type fileID struct{ folded string }

func idOf(local string, _ fs.FileInfo) (fileID, bool) { return fileID{foldWindowsName(local)}, true }

// diskOf returns the same file system id for all files, because on Windows Walk does not enter mounted folders.
func diskOf(fs.FileInfo) uint64 { return 0 }

func setModified(root *os.Root, path string, at time.Time) error {
	return root.Chtimes(path, time.Time{}, at)
}

// replace renames the temporary file aside over local. It first makes local writable, because Windows refuses to
// replace a read-only file.
func replace(root *os.Root, aside, local string) error {
	old, err := root.Lstat(local)
	if err != nil || !old.Mode().IsRegular() || old.Mode()&ownerWrite != 0 {
		return root.Rename(aside, local)
	}
	if err := root.Chmod(local, old.Mode()|ownerWrite); err != nil {
		return err
	}
	if err := root.Rename(aside, local); err != nil {
		return errors.Join(err, root.Chmod(local, old.Mode()))
	}
	return nil
}

func isFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) || errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}
