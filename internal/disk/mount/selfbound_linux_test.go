package mount

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestFolderBoundToItselfIsNoDisk does what ReadWritePaths of a systemd unit does, with a disk and without.
func TestFolderBoundToItselfIsNoDisk(t *testing.T) {
	for _, hasDisk := range []bool{false, true} {
		place, table := t.TempDir(), filepath.Join(t.TempDir(), "fstab")
		mount := func(source, kind string, flags uintptr) {
			if err := syscall.Mount(source, place, kind, flags, ""); err != nil {
				t.Skip("needs the right to mount: ", err)
			}
			t.Cleanup(func() { _ = syscall.Unmount(place, syscall.MNT_DETACH) })
		}
		if hasDisk {
			mount("none", "tmpfs", 0)
		}
		mount(place, "", syscall.MS_BIND|syscall.MS_REC)
		for source, want := range map[string]bool{"LABEL=disk": !hasDisk, place: false} {
			if err := os.WriteFile(table, []byte(source+" "+place+" auto defaults 0 0\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if unmounted, err := FindUnmounted(filepath.Join(place, "blocks"), table, Now); err != nil || (unmounted == place) != want {
				t.Errorf("with a disk: %v, and the source %s: %q is unmounted, %v", hasDisk, source, unmounted, err)
			}
		}
		if point, err := PointOf(filepath.Join(place, "blocks")); err != nil || (point == place) != hasDisk {
			t.Errorf("with a disk: %v: the mount point is %q, %v", hasDisk, point, err)
		}
	}
}
