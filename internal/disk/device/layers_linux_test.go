package device

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFormatNumber(t *testing.T) {
	if got := formatNumber(unix.Mkdev(259, 70000)); got != "259:70000" {
		t.Error(got)
	}
}

func TestLayers(t *testing.T) {
	sys := t.TempDir()
	for name, text := range map[string]string{
		"sda/sda1/partition": "1", "sda/sda2/partition": "2", "sda/sda3/partition": "3", "sdb/size": "", "sdc/size": "", "sdd/size": "",
		"dm-0/dm/name": "vg-data\n", "dm-1/dm/uuid": "CRYPT-LUKS2-1234-system\n",
	} {
		path := filepath.Join(sys, "block", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{
		"dev/block/8:1": "sda/sda1", "dev/block/8:2": "sda/sda2", "dev/block/8:32": "sdc", "dev/block/8:48": "sdd",
		"dev/block/9:0": "md0", "block/md0/slaves/sda2": "sda/sda2", "block/md0/slaves/sdb": "sdb",
		"dev/block/253:0": "dm-0", "block/dm-0/slaves/md0": "md0",
		"dev/block/253:1": "dm-1", "block/dm-1/slaves/sda3": "sda/sda3",
		"fs/btrfs/id/devices/dm-0": "dm-0", "fs/btrfs/id/devices/sdc": "sdc",
	} {
		link = filepath.Join(sys, link)
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o700), os.Symlink(filepath.Join(sys, "block", to), link)); err != nil {
			t.Fatal(err)
		}
	}
	list := func(mount string, belowCrypt bool) []string {
		words := append(strings.Fields(mount), "ext4", "")
		return sysfs(sys).listLayers(words[0], words[1], words[2], belowCrypt)
	}
	for _, c := range []struct {
		why, folder, secret string
		want                bool
	}{
		{"two partitions", "8:2", "8:1", true},
		{"two drives", "8:32", "8:1", false},
		{"a drive of an array", "9:0", "8:1", true},
		{"a volume on that array", "8:1", "253:0", true},
		{"a drive beside the array", "253:0", "8:48", false},
		{"LUKS protects the secret", "8:2", "253:1", false},
		{"LUKS protects only the folder", "253:1", "8:2", true},
		{"another device of btrfs", "0:40 btrfs /dev/sdc", "8:1", true},
		{"btrfs on a volume", "0:40 btrfs /dev/mapper/vg-data", "8:32", true},
		{"a drive beside btrfs", "0:40 btrfs /dev/sdc", "8:48", false},
		{"subvolumes without sysfs", "0:40 btrfs /dev/hidden", "0:41 btrfs /dev/hidden", true},
		{"one pool", "0:40 zfs tank/a", "0:41 zfs tank/b", true},
		{"two pools", "0:40 zfs tank/a", "0:41 zfs boot/a", false},
		{"memory", "0:40 tmpfs none", "0:41 tmpfs none", false},
	} {
		if a, b := list(c.folder, true), list(c.secret, false); overlap(a, b) != c.want {
			t.Errorf("%s: %q and %q", c.why, a, b)
		}
	}
}
