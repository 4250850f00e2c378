package durablefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// maxErased bounds the bytes that Erase overwrites.
const maxErased = 1 << 20

// Erase deletes a small file with a secret, if it exists, and overwrites its content. A disk or a file system that does
// not write in place may still keep the content in its free space.
//
// A file that is supplied from elsewhere keeps its content: a symbolic link is not followed, a file with other hard
// links is only deleted, and a mounted file cannot be deleted, which is tried first.
func Erase(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var f *os.File
	if info.Mode().IsRegular() && !hasOtherLinks(info) {
		f, err = os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil { // a file that may not be written is still deleted
			defer f.Close()
		}
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	if err := SyncDir(filepath.Dir(path)); err != nil || f == nil {
		return err
	}
	if _, err := f.Write(make([]byte, min(info.Size(), maxErased))); err != nil {
		return err
	}
	return f.Sync()
}
