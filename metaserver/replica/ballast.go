package replica

import (
	"errors"
	"os"
	"path/filepath"
)

// ballast is a file that reserves disk space, because other programs may fill the disk. The file is deleted when a
// client's delete needs the space, or when a write finds the disk full; that write is retried. It is not deleted earlier,
// because the other program would take the space. So a metaserver survives a full disk, starts on one, and can still
// delete. The holds of running reads, and the marks of a move from MinIO, may use half of the file. It is recreated once
// there is enough free space.
type ballast struct{ path string }

const (
	// The ballast file takes 1/ballastShare of the reserved disk space, and at most mostBallast bytes.
	ballastShare = 4
	mostBallast  = 16 << 20
	// A member with a full disk accepts a command only while 1/workingShare of the ballast's size is free, and
	// workingInodes. That is for the commands in flight, because a write that fails ends the member.
	workingShare  = 4
	workingInodes = 16
	// The hold of a read needs more, 1/holdShare, so that reads cannot use up the space for deletes.
	holdShare = 3
)

func (s space) ballastSize() uint64 { return min(s.reserve()/ballastShare, mostBallast) }

func (s space) lacksInodes() bool { return s.inodes > 0 && s.freeInodes < workingInodes }

// findWorkingSpace reports whether a disk that counts as full can still take a command. If useBallast is set, it deletes
// the ballast when that is necessary.
func (r *Replica) findWorkingSpace(useBallast bool) bool {
	w := &r.watcher.room
	w.releasing.Lock()
	defer w.releasing.Unlock()
	for {
		switch s, err := r.cfg.space(r.cfg.Dir); {
		case err != nil || s.lacksInodes():
			return false
		case s.free+s.privileged >= s.ballastSize()/workingShare:
			return true
		case !useBallast || !ballastIn(r.cfg.Dir).remove():
			return false
		}
		useBallast = false
	}
}

// findSpaceForHold reports whether a disk that counts as full can still take the hold of a read, or a mark. If useBallast
// is set, it releases the first half of the ballast when that is necessary.
func (r *Replica) findSpaceForHold(useBallast bool) bool {
	s, err := r.cfg.space(r.cfg.Dir)
	switch {
	case err != nil || s.lacksInodes():
		return false
	case s.free+s.privileged >= s.ballastSize()/holdShare:
		return true
	}
	return useBallast && ballastIn(r.cfg.Dir).halve(s) && r.findSpaceForHold(false)
}

func ballastIn(dir string) ballast { return ballast{filepath.Join(dir, "ballast")} }

// remove deletes the file and reports whether there was one.
func (b ballast) remove() bool {
	_ = os.Truncate(b.path, 0) // XFS frees the space of a deleted file only later
	return os.Remove(b.path) == nil
}

// halve cuts the file to half of its full size, and reports whether there was one.
func (b ballast) halve(s space) bool { return os.Truncate(b.path, int64(s.ballastSize()/2)) == nil }

// create makes the file, unless more than half of it is there.
func (b ballast) create(s space) error {
	if info, err := os.Stat(b.path); err == nil && uint64(info.Size()) > s.ballastSize()/2 {
		return nil
	}
	f, err := os.OpenFile(b.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err = errors.Join(reserveBytes(f, int64(s.ballastSize())), f.Close()); err != nil {
		_ = os.Remove(b.path)
	}
	return err
}
