package machine

import (
	"os"

	"github.com/ashlar/ashlar/internal/durablefile"
)

// originFile says which file the disk's lock was when a server last ran on it. In a copy, the lock is another file.
//
// A copy of a running server looks like a crash, but its files are from different moments: the counter of writes may be
// current while blocks are missing, and the table may lack one of its write-ahead logs. So its table is checked, and its
// blocks are listed.
const originFile = ".ashlar-origin"

func (d *disk) isCopy() bool {
	noted, err := os.ReadFile(d.file(originFile))
	return err == nil && string(noted) != identifyFile(d.file(lockFile))
}

// noteOrigins is called when the blockservers have registered. After a failure, the next start checks the disk again.
func (m *Machine) noteOrigins() {
	_ = m.onEachDisk(func(d *disk) error {
		if exists(d.file(originFile)) && !d.isCopy() {
			return nil
		}
		return durablefile.Replace(d.file(originFile), []byte(identifyFile(d.file(lockFile))))
	})
}
