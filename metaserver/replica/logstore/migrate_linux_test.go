package logstore

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// A copy of the image of a mounted file system has only what has reached the device. Without noauto_da_alloc, ext4 would
// make up for a missing sync before a rename.
func TestMigrationSurvivesAPowerCut(t *testing.T) {
	tier.Need(t, tier.Full)
	mount := func(t *testing.T, image string) (string, error) {
		dir := t.TempDir()
		t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
		return dir, exec.Command("mount", "-o", "loop,commit=600,noauto_da_alloc", image, dir).Run()
	}
	image := filepath.Join(t.TempDir(), "image")
	errFormat := exec.Command("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0", image, "64M").Run()
	dir, err := mount(t, image)
	if err := errors.Join(errFormat, err); err != nil {
		t.Skipf("needs ext4, and the right to mount it: %v", err)
	}
	writeOldLog(t, dir)
	crashAtEachStep(t, dir, func(t *testing.T) string {
		copied := filepath.Join(t.TempDir(), "image")
		must(t, exec.Command("cp", image, copied).Run())
		left, err := mount(t, copied)
		must(t, err)
		return left
	})
}

func TestAFullDiskPostponesTheMigration(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, step := range []string{"the folder is empty", "entries are copied", "the database is created"} {
		t.Run(step, func(t *testing.T) {
			dir := t.TempDir()
			if err := syscall.Mount("none", dir, "tmpfs", 0, "size=32m,nr_inodes=50"); err != nil {
				t.Skipf("a small disk needs the right to mount one: %v", err)
			}
			t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
			writeOldLog(t, dir)
			cfg := configIn(dir, true)
			cfg.MakeRoom = func() bool { t.Error("the migration takes the reserve"); return false }
			cfg.reached = func(now string) {
				if now == step {
					fillDisk(t, dir)
				}
			}
			s, err := Open(cfg)
			must(t, err)
			expectOldLog(t, s, oldLast)
			if _, err := os.Stat(cfg.Segments); s.segments != nil || !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("segments are left: %v", err)
			}
			must(t, errors.Join(s.Close(), syscall.Mount("none", dir, "tmpfs", syscall.MS_REMOUNT, "size=64m,nr_inodes=100")))
			expectRecovery(t, dir, oldTerm)

			s, err = Open(configIn(dir, true))
			must(t, err)
			defer s.Close()
			fillDisk(t, dir)
			for term := range uint64(20) {
				must(t, errors.Join(s.SetUint64([]byte(keyCurrentTerm), oldTerm+term), s.Err()))
			}
		})
	}
}

func TestNoFileOfTheDiskIsMapped(t *testing.T) {
	tier.Need(t, tier.CI)
	dir := t.TempDir()
	writeOldLog(t, dir)
	isMapped := func() bool {
		maps, err := os.ReadFile("/proc/self/maps")
		must(t, err)
		return strings.Contains(string(maps), dir)
	}
	for i, inSegments := range []bool{false, true, true, false} {
		cfg := configIn(dir, inSegments)
		cfg.reached = func(step string) {
			if isMapped() {
				t.Errorf("start %d maps a file when %s", i, step)
			}
		}
		s, err := Open(cfg)
		must(t, err)
		must(t, s.SetUint64([]byte(keyCurrentTerm), s.Term()+1))
		if isMapped() != (i == 0) {
			t.Errorf("start %d: mapped is %t", i, isMapped())
		}
		must(t, s.Close())
	}
}
