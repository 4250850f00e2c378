package logstore

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
)

// fillDisk takes all space and all inodes of a disk.
func fillDisk(t *testing.T, disk string) {
	t.Helper()
	f, err := os.Create(filepath.Join(disk, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	for size := 1 << 20; size > 0; size /= 2 {
		for err = error(nil); err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
	err = f.Close()
	for i := 0; err == nil; i++ {
		err = os.Mkdir(filepath.Join(disk, fmt.Sprint(i)), 0o700)
	}
}

// A write that finds a full disk is repeated when there is room, as if it had not begun before.
func TestSegmentsOnAFullDisk(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, next := range map[string]uint64{"a new segment": 34, "a shorter segment": 30} {
		t.Run(name, func(t *testing.T) {
			disk := t.TempDir()
			if err := syscall.Mount("none", disk, "tmpfs", 0, "size=48m,nr_inodes=50"); err != nil {
				t.Skipf("a small disk needs the right to mount one: %v", err)
			}
			t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
			ballast := filepath.Join(disk, "ballast")
			if err := os.WriteFile(ballast, make([]byte, 12<<20), 0o600); err != nil {
				t.Fatal(err)
			}
			open := func() *Store {
				t.Helper()
				s, err := Open(Config{
					Path: filepath.Join(disk, "raft.db"), Segments: filepath.Join(disk, "log"), UseSegments: true, Key: folderKey, NoSync: true,
					MakeRoom: func() bool { return os.Remove(ballast) == nil },
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = s.Close() })
				return s
			}
			s := open()
			first := entries(1, 33, 1)
			for _, l := range first {
				l.Data = make([]byte, 256<<10) // together, they fill a segment
			}
			mustStore(t, s, first)
			fillDisk(t, disk)
			if err := s.DeleteRange(next, 33); err != nil {
				t.Fatal(err)
			}
			mustStore(t, s, entries(next, next+1, 2))
			if _, err := os.Stat(ballast); err == nil {
				t.Fatal("the disk was not full")
			}
			_ = s.Close()
			s = open()
			if got := bounds(s); got != [2]uint64{1, next + 1} {
				t.Fatalf("bounds %v", got)
			}
			for i := next - 1; i <= next+1; i++ {
				var l raft.Log
				if err := s.GetLog(i, &l); err != nil || (l.Term == 1) != (i < next) {
					t.Errorf("entry %d has term %d: %v", i, l.Term, err)
				}
			}
		})
	}
}
