package machines

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Folder returns the path at which a server sees the drive.
func (d *Drive) Folder() string { return cmp.Or(d.Volume, d.Dir) }

// Attach shows at Volume what is at Dir now, as the start of a container does. If the drive is not mounted, that is the
// empty mount point. Later mounts at Dir do not reach the volume. Without a Volume, Attach does nothing.
func (d *Drive) Attach() error {
	if d.Volume == "" {
		return nil
	}
	d.Detach()
	if err := os.Mkdir(d.Volume, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return os.NewSyscallError("bind mount of "+d.Dir, unix.Mount(d.Dir, d.Volume, "", unix.MS_BIND, ""))
}

// Detach ends Attach. Until then, the volume keeps the file system in use, even after Unmount.
func (d *Drive) Detach() {
	if d.Volume != "" {
		_ = unix.Unmount(d.Volume, unix.MNT_DETACH) // it need not be attached
	}
}
