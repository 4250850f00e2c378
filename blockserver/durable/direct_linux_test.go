package durable

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/internal/disk/directio"
)

func TestChooseDirectLimits(t *testing.T) {
	page := os.Getpagesize()
	reported := func(memory, offset uint32) unix.Statx_t {
		return unix.Statx_t{Mask: unix.STATX_DIOALIGN, Dio_mem_align: memory, Dio_offset_align: offset}
	}
	ext4 := unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Bsize: 1024}
	for _, c := range []struct {
		name   string
		system unix.Statfs_t
		file   unix.Statx_t
		unit   int
	}{
		{"small sectors", ext4, reported(4, 512), page},
		{"large sectors", ext4, reported(512, 128<<10), 128 << 10},
		{"large blocks", unix.Statfs_t{Type: unix.XFS_SUPER_MAGIC, Bsize: 64 << 10}, reported(512, 512), 64 << 10},
		{"an old kernel", ext4, unix.Statx_t{}, page},
		{"data=journal", ext4, reported(0, 0), 0},
		{"memory beyond a page", ext4, reported(16<<10, 16<<10), 0},
		{"NFS", unix.Statfs_t{Type: unix.NFS_SUPER_MAGIC, Bsize: 4096}, reported(4, 512), 0},
	} {
		if got := chooseDirectLimits(&c.system, &c.file); got.Unit != c.unit {
			t.Errorf("%s: the unit is %d, not %d", c.name, got.Unit, c.unit)
		}
	}
}

// TestARefusedDirectWriteLeavesTheFileUsable gets a real refusal with a length that is no whole sector.
func TestARefusedDirectWriteLeavesTheFileUsable(t *testing.T) {
	disk, err := OpenReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	file, err := disk.Create("file")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	direct, content := file.(directio.File), []byte("no whole sector")
	if direct.DirectLimits().Unit == 0 {
		t.Skip("this needs ext4 or XFS")
	}
	buffer, err := directio.Copy(content)
	if err != nil {
		t.Fatal(err)
	}
	if err := direct.WriteDirect(buffer, 0); !errors.Is(err, directio.ErrRefused) {
		t.Errorf("the direct write returns %v", err)
	}
	if _, err := file.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(disk, "file", 100); !bytes.Equal(got, content) {
		t.Errorf("the file has %q: %v", got, err)
	}
}
