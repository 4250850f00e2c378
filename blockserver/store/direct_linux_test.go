package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/internal/bounded"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// mountImage returns a function that formats a file with this command, and mounts it for the time of the test.
func mountImage(options string, mkfs ...string) func(*testing.T) string {
	return func(t *testing.T) string {
		image := filepath.Join(t.TempDir(), "image")
		storetest.RunOrSkip(t, "truncate", "-s", "320M", image)
		storetest.RunOrSkip(t, append(mkfs, image)...)
		return mountWith(t, "mount", "-o", options, image)
	}
}

// mountWith runs a command whose last argument is the mount point, and returns that.
func mountWith(t *testing.T, line ...string) string {
	dir := t.TempDir()
	storetest.RunOrSkip(t, append(line, dir)...)
	t.Cleanup(func() { storetest.Unmount(t, dir) })
	return dir
}

// mountOver mounts a FUSE file system over another one. Its daemon still uses that for a moment after umount has returned.
func mountOver(t *testing.T, below string, line ...string) string {
	t.Cleanup(func() {
		// The first such call on a file system that is not busy only marks it.
		if !wait.For(func() bool { return unix.Unmount(below, unix.MNT_EXPIRE) != unix.EBUSY }) {
			t.Errorf("%s stays busy", below)
		}
	})
	return mountWith(t, append(line, below)...)
}

// TestDirectWritesOnRealFileSystems stores large blocks until each file system is full.
func TestDirectWritesOnRealFileSystems(t *testing.T) {
	tier.Need(t, tier.Full)
	ext4 := mountImage("loop", "mkfs.ext4", "-q")
	for _, c := range []struct {
		name     string
		mount    func(*testing.T) string
		isDirect bool
	}{
		{"ext4", ext4, true},
		{"XFS", mountImage("loop", "mkfs.xfs", "-q"), true},
		{"sectors of 4 KiB", func(t *testing.T) string { return mountWithSectors(t, "4096") }, true},
		{"sectors of 16 KiB", func(t *testing.T) string { return mountWithSectors(t, "16384") }, true},
		{"ext3, which cannot preallocate", mountImage("loop", "mkfs.ext3", "-q"), false},
		{"btrfs", mountImage("loop", "mkfs.btrfs", "-q"), false},
		{"tmpfs", func(t *testing.T) string { return mountWith(t, "mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs") }, false},
		{"FUSE", func(t *testing.T) string { return mountOver(t, ext4(t), "bindfs") }, false},
		{"mergerfs", func(t *testing.T) string { return mountOver(t, ext4(t), "mergerfs", "-o", "minfreespace=0") }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := c.mount(t)
			t.Run("plain", func(t *testing.T) {
				checkLargeBlocks(t, store.Dir{Path: filepath.Join(root, "a")}, atrest.Keys{}, c.isDirect)
			})
			t.Run("encrypted", func(t *testing.T) {
				checkLargeBlocks(t, store.Dir{Path: filepath.Join(root, "b")}, newKeys(), c.isDirect)
			})
			t.Run("one of several disks", func(t *testing.T) {
				checkLargeBlocks(t, openBounded(t, filepath.Join(root, "c")), atrest.Keys{}, c.isDirect)
			})
			t.Run("full", func(t *testing.T) { checkFullDisk(t, root) })
		})
	}
}

func openBounded(t *testing.T, path string) store.Dir {
	disk, err := bounded.Open(func() (durable.FS, error) {
		if err := durable.MakeRoot(path); err != nil {
			return nil, err
		}
		return durable.OpenReal(path)
	}, func(durable.FS) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	return store.Dir{Path: path, FS: disk}
}

func checkLargeBlocks(t *testing.T, dir store.Dir, keys atrest.Keys, wantDirect bool) {
	s := openIndexed(t, keys, dir)
	for _, size := range []int{directio.MinSize / 2, directio.MinSize, 1<<20 + 1, 4 << 20} {
		r := sdkPut(storetest.Random(uint64(size), size), 1)
		if isDirect := putAndVerify(t, s, r); isDirect != (wantDirect && size >= directio.MinSize) {
			t.Errorf("%d bytes: direct is %v", size, isDirect)
		}
		if _, err := s.Touch(t.Context(), r.Hash, version(2)); err != nil {
			t.Error(err)
		}
		if _, err := s.Scrub(t.Context(), 0, r.Hash, new([]byte)); err != nil {
			t.Error(err)
		}
	}
}

// checkFullDisk lets the file system itself refuse a block, because the store has no watermarks.
func checkFullDisk(t *testing.T, root string) {
	s := openIndexed(t, atrest.Keys{}, store.Dir{Path: filepath.Join(root, "full")})
	putAndVerify(t, s, sdkPut(storetest.Random(0, 1<<20), 1))
	var space unix.Statfs_t
	if err := unix.Statfs(root, &space); err != nil {
		t.Fatal(err)
	}
	filler := filepath.Join(root, "filler")
	size := strconv.FormatUint(space.Bavail*uint64(space.Bsize)-12<<20, 10)
	storetest.RunOrSkip(t, "fallocate", "--posix", "--length", size, filler)
	var err error
	var stored []protocol.Hash
	for seed := uint64(1); err == nil && seed < 100; seed++ {
		r := sdkPut(storetest.Random(seed, 1<<20), 1)
		if _, err = s.Put(t.Context(), r); err == nil {
			stored = append(stored, r.Hash)
		}
	}
	if protocol.KindOf(err) != protocol.Full || s.Disks()[0].Failure != nil || len(stored) == 0 {
		t.Fatalf("after %d blocks: %v; the disk's failure is %v", len(stored), err, s.Disks()[0].Failure)
	}
	t.Logf("after %d blocks: %v", len(stored), err)
	for _, h := range stored {
		if _, err := s.Scrub(t.Context(), 0, h, new([]byte)); err != nil {
			t.Error(err)
		}
	}
}

// TestDirectWriteLeavesOnlyTheHeaderCached asks the kernel, on the file system of the tests.
func TestDirectWriteLeavesOnlyTheHeaderCached(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk")
	s, r := openIndexed(t, atrest.Keys{}, store.Dir{Path: dir}), sdkPut(storetest.Random(1, 1<<20), 1)
	var file *os.File
	var err error
	r.Written = func() { // This is before the sync, after which any copy that is not warm leaves the cache.
		names, _ := filepath.Glob(filepath.Join(dir, "tmp", "*"))
		file, err = os.Open(strings.Join(names, ""))
		if err != nil {
			return
		}
		defer file.Close()
		var pages unix.Cachestat_t
		err = unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &pages, 0)
		if err == nil && s.Disks()[0].WrittenDirectly > 0 && (pages.Cache == 0 || pages.Cache > 32) {
			t.Errorf("%d pages are cached", pages.Cache)
		}
	}
	if !putAndVerify(t, s, r) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip("this needs ext4 or XFS, and Linux 6.5")
	}
	if err != nil {
		t.Fatal(err)
	}
}
