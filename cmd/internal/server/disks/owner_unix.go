//go:build unix

package disks

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// GiveToOwner gives path and all below it to the user who owns the disk's files, if this process is root.
func GiveToOwner(disk, path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	owner := findOwner(disk)
	if owner.UID == 0 {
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
		return root.Lchown(name, owner.UID, owner.GID)
	})
}

// findOwner returns the owner of a disk's files. The folder itself comes last, because it may be a mount point that
// belongs to root.
func findOwner(disk string) Owner {
	for _, name := range []string{BlocksFolder, LoginFile, MarkerFile, "."} {
		info, err := os.Stat(filepath.Join(disk, name))
		if err == nil {
			return OwnerOf(info)
		}
	}
	return Owner{}
}

// OwnerOf returns the owner of a file.
func OwnerOf(info fs.FileInfo) Owner {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return Owner{int(s.Uid), int(s.Gid)}
	}
	return Owner{}
}
