package disks

import (
	"os"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// originFile says which file the disk's lock was when a server last ran on it. In a copy, the lock is another file.
//
// A copy of a running server looks like a crash, but its files are from different moments: the counter of writes may be
// current while blocks are missing, and the table may lack one of its write-ahead logs. So its table is checked, and its
// blocks are listed.
const originFile = ".ashlar-origin"

// IsCopy reports whether the folder was copied since a server last ran on it.
func (d *Disk) IsCopy() bool {
	noted, err := os.ReadFile(d.File(originFile))
	return err == nil && string(noted) != identifyFile(d.File(LockFile))
}

// NoteOrigins records that the disks are no copies. Call it when their blockservers have registered. After a failure,
// the next start checks the disk again.
func (s *Set) NoteOrigins() {
	_ = s.WriteEach(func(d *Disk) error {
		if Exists(d.File(originFile)) && !d.IsCopy() {
			return nil
		}
		return durablefile.Replace(d.File(originFile), []byte(identifyFile(d.File(LockFile))))
	})
}
