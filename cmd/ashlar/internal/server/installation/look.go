package installation

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// leastFree is the free space, in bytes, below which a stopped server's disk counts as full.
	leastFree = 1 << 20
	// rebuildMargin is the space, in bytes, that a rebuild needs beyond the size of the metadata.
	rebuildMargin = 64 << 20
	// maxOwnerChecks bounds the files of each role whose owner is checked.
	maxOwnerChecks = 200
)

// Sight is what a look at a disk's folder shows.
type Sight struct {
	HasMetadata, HasEmptyDisk bool
	Login                     join.Saved
}

// LookAt returns an error unless the disk of e is in its folder, and writable. It blocks while the disk hangs.
func LookAt(e disks.Entry, probe bool) (seen Sight, err error) {
	path, id := e.Path, e.ID
	f := disks.Inspect(path)
	seen.Login, _ = join.Load(filepath.Join(path, disks.LoginFile)) // the server replaces a damaged one
	_, err = os.Stat(filepath.Join(path, disks.MetaFolder))
	seen.HasMetadata = err == nil && !metaserver.IsEmpty(filepath.Join(path, disks.MetaFolder))
	hasData := func() bool { return seen.HasMetadata || disks.HasStore(filepath.Join(path, disks.BlocksFolder)) }
	switch {
	case f.Err != nil:
		return seen, f.Err
	case f.Marker == nil && hasData():
		return seen, protocol.Errorf(protocol.Corrupt, "%s has data, but no %s", path, disks.MarkerFile)
	case f.Marker == nil:
		seen.HasEmptyDisk = f.IsEmptyDiskFor(e)
		return seen, protocol.Errorf(protocol.Disk, "%w: %s has no %s, and is on the file system of %s", diagnosis.ErrMissing, path, disks.MarkerFile, f.Mount)
	case id != "" && f.Marker.Disk != id:
		return Sight{}, protocol.Errorf(protocol.Disk, "%w: %s has disk %s of %s", diagnosis.ErrMissing, path, f.Marker.Disk, f.Marker.Describe())
	}
	return seen, CheckWritable(filepath.Join(path, disks.LockFile), probe)
}

// CheckWritable opens a file for writing. With probe, it also changes and syncs the file's date. That reaches the
// device, needs no space, and leaves no file of another user behind.
func CheckWritable(path string, probe bool) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if !probe {
		return nil
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // only its owner may
	return f.Sync()
}

// stoppedSight is what a look from outside the server shows.
type stoppedSight struct {
	Sight
	isLocked, lacksSpace bool
	// user runs the server.
	user disks.Owner
}

// lookAt is LookAt, with the checks for which a running server has the errors of its roles.
func (s Start) lookAt(e disks.Entry, checksLock bool) (seen stoppedSight, err error) {
	seen.user = s.findUser(e.Path)
	seen.isLocked = checksLock && disks.IsLocked(e.Path)
	seen.Sight, err = LookAt(e, true)
	if err != nil || seen.isLocked {
		return seen, err
	}
	if seen.HasMetadata {
		err = CheckFreeSpace(e.Path, measureMetadata(e.Path)+rebuildMargin)
		seen.lacksSpace = protocol.KindOf(err) == protocol.Full
	}
	err = CheckOwners(e.Path, seen.user, disks.MarkerFile, disks.LoginFile, disks.MetaFolder, disks.BlocksFolder)
	if err != nil {
		return seen, err
	}
	return seen, CheckFreeSpace(e.Path, leastFree)
}

// findUser returns the user of the last start, or else the owner of the folder at path.
func (s Start) findUser(path string) disks.Owner {
	info, err := os.Stat(path)
	if err == nil && !s.isKnown() {
		return disks.OwnerOf(info)
	}
	return disks.Owner{UID: s.UID, GID: s.GID}
}

// describeDisk fills in d from a look that has ended with err.
func (seen stoppedSight) describeDisk(d *diagnosis.Disk, err error) {
	d.HasMetadata, d.HasEmptyDisk, d.LacksSpace = seen.HasMetadata, seen.HasEmptyDisk, seen.lacksSpace
	if disks.IsHung(err) {
		err = disks.NewHungError(d.Path)
	}
	// Without a record, an empty folder may never have had a disk.
	if d.ID == "" && errors.Is(err, diagnosis.ErrMissing) {
		return
	}
	d.SetError(err)
	// What is denied to a third user may be open to the server.
	isThirdUser := os.Geteuid() != 0 && os.Geteuid() != seen.user.UID
	if d.Fault == diagnosis.Denied && isThirdUser {
		d.Fault = diagnosis.Hidden
	}
}

// measureMetadata returns the bytes in the metaserver's folder on a disk, as far as it can be read.
func measureMetadata(path string) (size uint64) {
	_ = filepath.Walk(filepath.Join(path, disks.MetaFolder), func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
}

// CheckFreeSpace returns an error of the kind Full if the file system of path has fewer than least bytes free.
func CheckFreeSpace(path string, least uint64) error {
	root, err := durable.OpenReal(path)
	if err != nil {
		return err
	}
	defer root.Close()
	space, err := root.Space()
	if err == nil && space.Total > 0 && space.Free < least {
		return protocol.Errorf(protocol.Full, "%s has %d bytes free", path, space.Free)
	}
	return nil
}

// CheckOwners finds files that root has left among those of user. It looks at the named files and folders in path.
func CheckOwners(path string, user disks.Owner, names ...string) (found error) {
	const groupWrite = 0o020
	if user.UID == 0 {
		return nil
	}
	for _, name := range names {
		left := maxOwnerChecks
		found = cmp.Or(found, filepath.Walk(filepath.Join(path, name), func(file string, info fs.FileInfo, _ error) error {
			left--
			switch {
			case left < 0:
				return fs.SkipAll
			case info != nil && disks.OwnerOf(info).UID == 0 && info.Mode()&groupWrite == 0:
				return protocol.Errorf(protocol.Disk, "%s belongs to root: %w", file, fs.ErrPermission)
			}
			return nil
		}))
	}
	return found
}
