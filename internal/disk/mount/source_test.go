package mount

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSourceOf(t *testing.T) {
	const table = `1 0 0:40 / / rw - overlay overlay rw
2 1 8:1 /mnt/disk\0401 /bare rw - ext4 /dev/sda1 rw
3 1 8:1 /mnt/disk2 /covered rw - ext4 /dev/sda1 rw
4 3 8:17 / /covered rw - ext4 /dev/sdb1 rw
5 1 0:50 /@data /subvolume rw - btrfs /dev/sdc rw,subvolid=256,subvol=/@data
6 1 0:51 /@/mnt/disk3 /bare-on-btrfs rw - btrfs /dev/sda2 rw,subvol=/@
7 1 0:52 /store /top rw - btrfs /dev/sdd rw,subvol=/
`
	now := filepath.Join(t.TempDir(), "mountinfo")
	if err := os.WriteFile(now, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	for point, want := range map[string]Source{
		"/": "/", "/bare": "/mnt/disk 1", "/covered": "/", "/subvolume": "/", "/bare-on-btrfs": "/mnt/disk3", "/top": "/store", "/none": "",
	} {
		if got := SourceOf(point, now); got != want {
			t.Errorf("%s has the source %q, want %q", point, got, want)
		}
	}
}

func TestSourceLacksItsDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		former, now Source
		want        bool
	}{
		{"the mount point of a whole disk", "/", "/mnt/disk1", true},
		{"a folder below that mount point", "/ashlar", "/mnt/disk1/ashlar", true},
		{"another whole disk", "/", "/", false},
		{"the same folder of another disk", "/ashlar", "/ashlar", false},
		{"a disk in the place of a folder", "/srv/ashlar", "/", false},
		{"another local volume of Kubernetes", "/opt/volumes/pvc-1", "/opt/volumes/pvc-2", false},
		{"a named volume", "/", "/var/lib/docker/volumes/disk1/_data", false},
		{"an unknown former source", "", "/mnt/disk1", false},
		{"a system without the table", "/", "", false},
	} {
		if got := c.now.Lacks(c.former); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}
