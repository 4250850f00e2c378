// Package durablefile changes files and folders so that the change survives a power cut.
// Blockservers do not use it for their disks: they go through blockserver/durable, whose
// file system can be simulated.
package durablefile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// TempSuffix ends the name under which Replace writes a file first. A crash may leave it behind.
const TempSuffix = ".tmp"

// Replace gives the file this content, for its owner alone to read. After a crash the file
// has either its old or its new content. Only one caller at a time may replace a file.
func Replace(path string, content []byte) error {
	temp, err := os.OpenFile(path+TempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = temp.Write(content)
	if err = errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	return Rename(temp.Name(), path)
}

// Rename gives a file or folder whose content is synced a new name, and makes that name durable.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// MakeDir makes a folder and its missing parents, and makes all their names durable. If a
// power cut removed the name of a folder, everything synced in it would be lost too.
func MakeDir(dir string) error { return makeDir(filepath.Clean(dir), SyncDir) }

func makeDir(dir string, sync func(string) error) error {
	if isDir(dir) {
		return nil
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := makeDir(parent, sync); err != nil {
			return err
		}
	}
	// Another process may make the same parents at the same moment.
	if err := os.Mkdir(dir, 0o700); err != nil && !isDir(dir) {
		return err
	}
	return sync(parent)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// SyncDir fsyncs a directory, making its entries durable.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // It refuses to sync a folder. Only clients run there.
	}
	d, err := os.Open(filepath.Clean(dir))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
