package machine

import (
	"fmt"
	"os"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/hung"
)

type owner struct{ uid, gid int }

// String returns the owner as chown takes it.
func (o owner) String() string { return fmt.Sprintf("%d:%d", o.uid, o.gid) }

// warnOfOtherOwner tells root that the usual user of the disks will not be able to open the new files.
func (m *Machine) warnOfOtherOwner() {
	if os.Geteuid() != 0 {
		return
	}
	for _, d := range m.disks.all() {
		info, err := hung.Call(&d.reads, diskTimeout, func() (os.FileInfo, error) { return os.Stat(d.file(lockFile)) })
		if err == nil && ownerOf(info).uid != 0 {
			chown := advice.RunProgram("before that user starts it again, give the new files back", "chown", "-R", ownerOf(info).String(), d.path)
			m.log.Warn("this server runs as root, on a disk of another user", "code", advice.WrongOwner.Code(),
				"next", advice.Line(m.cfg.Place.CompleteSteps(chown)...))
		}
	}
}
