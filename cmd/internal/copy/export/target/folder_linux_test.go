package target

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFullAndReadOnlyDisk(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("mounting needs root: %v", err)
	}
	t.Cleanup(func() { expect(t, unix.Unmount(dir, unix.MNT_DETACH), nil) })
	f := newFolder(t, dir)
	expect(t, put(t, f, "a", "kept"), nil)
	expect(t, put(t, f, "a", randomText(2<<20)), ErrFull)
	expect(t, put(t, f, "b", randomText(900<<10)), nil)
	expect(t, unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""), nil)
	expect(t, f.Lock(t.Context()), ErrReadOnly)
	expectContent(t, f, "a", "kept")
}
