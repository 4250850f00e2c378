package device

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOf(t *testing.T) {
	a, b := Of(t.TempDir()), Of(t.TempDir())
	if a == 0 || a != b {
		t.Errorf("two folders of one file system are on %x and %x", a, b)
	}
	if other := Of("/proc"); other == a || other == 0 {
		t.Errorf("another file system is on %x, and the first on %x", other, a)
	}
	if got := Of(filepath.Join(t.TempDir(), "missing")); got != 0 {
		t.Errorf("a missing folder is on %x", got)
	}
}

// TestFindDrive builds the part of sysfs for two drives, a volume on a partition, and an array over both drives.
func TestFindDrive(t *testing.T) {
	sys := t.TempDir()
	for _, dir := range []string{"dev/block", "sda/sda1/partition", "sda/sda2/partition", "sdb", "dm-0/slaves", "md0/slaves"} {
		if err := os.MkdirAll(filepath.Join(sys, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{
		"dev/block/8:1": "sda/sda1", "dev/block/8:16": "sdb", "dev/block/253:0": "dm-0", "dev/block/9:0": "md0",
		"dm-0/slaves/sda2": "sda/sda2", "md0/slaves/sda1": "sda/sda1", "md0/slaves/sdb": "sdb",
	} {
		if err := os.Symlink(filepath.Join(sys, to), filepath.Join(sys, link)); err != nil {
			t.Fatal(err)
		}
	}
	for number, want := range map[string]string{"8:1": "sda", "253:0": "sda", "8:16": "sdb", "9:0": "md0", "0:31": "0:31"} {
		if got := findDrive(sys, number); got != want {
			t.Errorf("%s is on %s, not %s", number, got, want)
		}
	}
}

func TestFindMount(t *testing.T) {
	const mounts = "/dev/sda1 / ext4 rw 0 0\ntank/a /srv/a zfs rw 0 0\n/dev/sdb /srv/my\\040disk btrfs rw 0 0\n/dev/sdc /b\u3000c xfs rw 0 0\n"
	for folder, want := range map[string]string{
		"/srv/a/data": "tank/a", "/srv/a": "tank/a", "/srv/ab": "/dev/sda1", "/srv/my disk/x": "/dev/sdb", "/b\u3000c": "/dev/sdc",
	} {
		if _, got := findMount(mounts, folder); got != want {
			t.Errorf("%s is on %s, not %s", folder, got, want)
		}
	}
}
