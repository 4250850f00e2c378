//go:build unix

package disks

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// GiveToOwner gives path and all below it to the user who owns the disk's files, if this process is root. The disk's
// folder itself may be a mount point that belongs to root.
func GiveToOwner(disk, path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	for _, name := range []string{BlocksFolder, LoginFile, MarkerFile, "."} {
		var owner syscall.Stat_t
		if syscall.Stat(filepath.Join(disk, name), &owner) != nil {
			continue
		}
		if owner.Uid == 0 {
			return nil
		}
		// The owner can change the folder meanwhile, so no link may lead out of it.
		root, err := os.OpenRoot(disk)
		if err != nil {
			return err
		}
		defer root.Close()
		below, err := filepath.Rel(disk, path)
		if err != nil {
			return err
		}
		return fs.WalkDir(root.FS(), below, func(name string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return root.Lchown(name, int(owner.Uid), int(owner.Gid))
		})
	}
	return nil
}

// OwnerOf returns the owner of a file.
func OwnerOf(info fs.FileInfo) Owner {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return Owner{int(s.Uid), int(s.Gid)}
	}
	return Owner{}
}
