package disks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// Owner is the user and the group of a file or a process.
type Owner struct{ UID, GID int }

// String returns the owner as chown takes it.
func (o Owner) String() string { return fmt.Sprintf("%d:%d", o.UID, o.GID) }

// GiveBlockLock gives away the lock file of the disk's blockserver. Root creates a missing one even if it only reads.
func (d *Disk) GiveBlockLock() {
	_ = GiveToOwner(d.Path, filepath.Join(d.File(BlocksFolder), BlockKeysFolder, "ashlar-lock")) // the disk may be read-only
}

// GiveBlocksToOwner gives away what root has created by opening a blockserver's folder, which replays its journal.
func GiveBlocksToOwner(folder string) (err error) {
	for _, name := range []string{BlockKeysFolder, "tmp", "quarantine"} {
		if path := filepath.Join(folder, name); Exists(path) {
			err = errors.Join(err, GiveToOwner(folder, path))
		}
	}
	return err
}

// ReplaceAsOwner atomically makes a file on a disk, or a folder if content is nil. It never belongs to another user.
func ReplaceAsOwner(disk, path string, content []byte) error {
	fresh := path + ".repaired"
	err := errors.Join(os.RemoveAll(fresh), os.RemoveAll(fresh+durablefile.TempSuffix))
	if err != nil {
		return err
	}
	if content == nil {
		err = os.Mkdir(fresh, 0o700)
	} else {
		err = durablefile.Replace(fresh, content)
	}
	if err != nil {
		return err
	}
	err = GiveToOwner(disk, fresh)
	if err != nil {
		return err
	}
	return durablefile.Rename(fresh, path)
}
