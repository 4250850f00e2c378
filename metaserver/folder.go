package metaserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// refuseUnmounted refuses an existing empty folder, because it may be the mount point of a
// disk that is not mounted. A second cluster in such a folder would give clients two
// clusters to write to. The root of a mounted disk is accepted.
func refuseUnmounted(dir string) error {
	entries, err := systemfile.ReadDirWithout(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return refuseBelowUnmounted(dir, mount.Table, mount.Now)
	case err != nil:
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	case len(entries) > 0:
		return nil // our own unfinished folder; checkUnused refuses other files
	}
	if mounted, err := mount.IsPoint(dir); err != nil || mounted {
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s exists and is empty, like the mount point of a disk that is not mounted, and a second cluster would begin there. "+
			"If this server was in a cluster, mount its disk; if the disk is lost, start with --join and the admin address of another metaserver. "+
			"If this is a new cluster, remove the empty folder, or start once with --format", dir)
}

// refuseBelowUnmounted refuses to make a folder below a mount point where no disk is
// mounted now, because the cluster may be on that disk.
func refuseBelowUnmounted(dir, table, now string) error {
	place, err := mount.FindUnmounted(dir, table, now)
	if place == "" {
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s would be made below %s, where %s mounts a disk that is not mounted now, and a second cluster would begin there. "+
			"Mount the disk; if the cluster is new and belongs beside that disk, start once with --format", dir, place, table)
}

// refuseJoinWithoutDisk refuses to begin a new member where the system expects a disk. It would take the place of the
// member on that disk.
func (cfg Config) refuseJoinWithoutDisk() error {
	if !cfg.RefuseEmpty || cfg.Bootstrap || len(cfg.Join) == 0 || !IsEmpty(cfg.Dir) {
		return nil
	}
	point, err := mount.FindAbsent(cfg.Dir, mount.Place{})
	if point == "" {
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s is on %s, where %s names a disk that is not mounted; mount it, or start once with --format to use the folder as it is", cfg.Dir, point, mount.Table)
}

// createFolder writes the encryption key and the identity file of a new data folder. A missing folder is prepared under
// a temporary name and then renamed, so a crash cannot leave an empty folder, which a later start would refuse.
func (id *identity) createFolder(dir string, keys atrest.Keys) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return id.begin(dir, keys)
	}
	parent := filepath.Dir(dir)
	if err := durablefile.MakeDir(parent); err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	made, err := os.MkdirTemp(parent, "."+filepath.Base(dir)+".new-*")
	if err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	if err := id.begin(made, keys); err != nil {
		return errors.Join(err, os.RemoveAll(made))
	}
	if err := os.Rename(made, dir); err != nil {
		return errors.Join(protocol.Errorf(protocol.Disk, "data folder: %w", err), os.RemoveAll(made))
	}
	if err := durablefile.SyncDir(parent); err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return nil
}

// begin writes the folder's encryption key before the identity file, so that after a crash the identity file never
// refers to a missing key.
func (id *identity) begin(dir string, keys atrest.Keys) error {
	folder, err := atrest.CreateFolder(atrest.Dir(dir), keys)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "the key of the data folder: %w", err)
	}
	id.KeyID = folder.Key().ID()
	return id.save(dir)
}
