package disks

import (
	"errors"
	"fmt"
	"os"

	"github.com/ashlar/ashlar/internal/durablefile"
)

// Owner is the user and the group of a file or a process.
type Owner struct{ UID, GID int }

// String returns the owner as chown takes it.
func (o Owner) String() string { return fmt.Sprintf("%d:%d", o.UID, o.GID) }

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
