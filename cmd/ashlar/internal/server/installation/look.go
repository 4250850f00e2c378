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

// Sight is what a look at a disk's folder shows.
type Sight struct {
	HasMetadata bool
	Login       join.Saved
}

// LookAt returns an error unless the disk with this id is at path, and writable. It blocks while the disk hangs.
func LookAt(path, id string, probe bool) (seen Sight, err error) {
	f := disks.Inspect(path)
	seen.Login, _ = join.Load(filepath.Join(path, disks.LoginFile)) // the server replaces a damaged one
	_, err = os.Stat(filepath.Join(path, disks.MetaFolder))
	seen.HasMetadata = err == nil && !metaserver.IsEmpty(filepath.Join(path, disks.MetaFolder))
	switch {
	case f.Err != nil:
		return seen, f.Err
	case f.Marker == nil && (seen.HasMetadata || disks.HasStore(filepath.Join(path, disks.BlocksFolder))):
		return seen, protocol.Errorf(protocol.Corrupt, "%s has data, but no %s", path, disks.MarkerFile)
	case f.Marker == nil:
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
	} else if err != nil {
		return err
	}
	defer f.Close()
	if !probe {
		return nil
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // only its owner may
	return f.Sync()
}

type stoppedSight struct {
	Sight
	isLocked, lacksSpace bool
	// user runs the server.
	user disks.Owner
}

// LookAt adds the checks for which a running server has the errors of its roles.
func (s Start) lookAt(e disks.Entry, checksLock bool) (seen stoppedSight, err error) {
	seen.user = disks.Owner{UID: s.UID, GID: s.GID}
	if info, err := os.Stat(e.Path); err == nil && s.BasePort == 0 {
		seen.user = disks.OwnerOf(info)
	}
	seen.isLocked = checksLock && disks.IsLocked(e.Path)
	seen.Sight, err = LookAt(e.Path, e.ID, true)
	if err != nil || seen.isLocked {
		return seen, err
	}
	seen.lacksSpace = seen.HasMetadata && protocol.KindOf(CheckFreeSpace(e.Path, measureMetadata(e.Path)+rebuildMargin)) == protocol.Full
	wrongOwner := CheckOwners(e.Path, seen.user, disks.MarkerFile, disks.LoginFile, disks.MetaFolder, disks.BlocksFolder)
	return seen, cmp.Or(wrongOwner, CheckFreeSpace(e.Path, leastFree))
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
	if space, err := root.Space(); err == nil && space.Total > 0 && space.Free < least {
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
