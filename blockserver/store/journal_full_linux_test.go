package store_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// releaseImage unmounts dir, and waits until the kernel has released the image. Mounted again before that, the image would
// still be the file system that the test has stopped.
func releaseImage(t *testing.T, image, dir string) {
	t.Helper()
	storetest.Unmount(t, dir)
	// Each mount namespace that another test has made meanwhile has a copy of the mount. It goes with the mount point.
	if err := errors.Join(os.Remove(dir), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "no loop device uses the image", func() bool {
		users, err := exec.Command("losetup", "-j", image).CombinedOutput()
		return err == nil && len(users) == 0
	})
}

// copyMounts makes a mount namespace that lasts as long as the test, as a scenario beside it would.
func copyMounts(t *testing.T) {
	t.Helper()
	holder := exec.CommandContext(t.Context(), "sleep", "600")
	holder.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := holder.Start(); err != nil {
		t.Skipf("cannot make a mount namespace: %v", err)
	}
	t.Cleanup(func() { _ = holder.Wait() })
}

// TestCutOnAFullFileSystem stores, touches and deletes blocks on a real file system until
// nothing more fits, and then cuts the power. The next start has all that was acknowledged, and
// so has the one after a clean stop.
func TestCutOnAFullFileSystem(t *testing.T) {
	tier.Need(t, tier.CI)
	if os.Getuid() != 0 {
		t.Skip("mounting a file system takes root")
	}
	for name, mkfs := range map[string][]string{
		"ext4":                   {"mkfs.ext4", "-q", "-F", "-m", "0"},
		"ext4 with small blocks": {"mkfs.ext4", "-q", "-F", "-b", "1024"},
		"ext4 without inodes":    {"mkfs.ext4", "-q", "-F", "-N", "1024"},
		"xfs":                    {"mkfs.xfs", "-q"},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "ext4" && !isThorough() {
				t.Skip("ASHLAR_TIER=full tries this file system")
			}
			image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
			storetest.RunOrSkip(t, "truncate", "-s", "320M", image)
			storetest.RunOrSkip(t, append(mkfs, image)...)
			mounted := false
			mount := func() {
				storetest.RunOrSkip(t, "mount", "-o", "loop", image, dir)
				mounted = true
			}
			unmount := func() {
				if !mounted {
					return
				}
				mounted = false
				releaseImage(t, image, dir)
			}
			t.Cleanup(unmount)
			mount()
			copyMounts(t)
			s := openReal(t, dir)
			if err := leaveRoom(s, dir, 24<<20); err != nil {
				t.Fatal(err)
			}
			hands := fillDisk(t, s)
			if d := s.Disks()[0]; d.Failure != nil {
				t.Fatal(d.Failure)
			}
			storetest.StopFileSystem(t, dir)
			_ = s.Close()
			for _, after := range []string{"the cut", "a clean stop"} {
				unmount()
				mount()
				s := openReal(t, dir)
				for _, h := range hands {
					if err := h.check(s); err != nil {
						t.Errorf("after %s: %v", after, err)
					}
				}
				if err := s.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func openReal(t *testing.T, dir string) *store.Store {
	t.Helper()
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: dir}}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// leaveRoom fills the disk until only this many bytes are free.
func leaveRoom(s *store.Store, dir string, free uint64) error {
	size := s.Disks()[0].Free - free
	return exec.Command("fallocate", "-l", fmt.Sprint(size), filepath.Join(dir, "filler")).Run()
}

// fillDisk lets many writers store more blocks than fit, and also touch and delete some.
func fillDisk(t *testing.T, s *store.Store) (hands []*hand) {
	t.Helper()
	var all sync.WaitGroup
	var full sync.Once
	refused := false
	sizes := []int{5000, 50_000, 50_000, 130_000, 320_000, 340_000} // The last one is too large for the journal.
	for w := range uint64(16) {
		h := newHand(s)
		hands = append(hands, h)
		all.Go(func() {
			var last protocol.Hash
			for i := range uint64(80) {
				c, err := putBlock(s, storetest.Random(w*1000+i, sizes[(w+i)%uint64(len(sizes))]), 1)
				if protocol.KindOf(err) == protocol.Full {
					full.Do(func() { refused = true })
					err = nil
				} else if err == nil {
					last, h.kept[c.Hash] = c.Hash, c.Version
				}
				if _, there := h.kept[last]; there && err == nil && i%3 == 0 {
					c, err = s.Touch(t.Context(), last, version(i+2))
					h.kept[last] = c.Version
				}
				if _, there := h.kept[last]; there && err == nil && i%20 == 19 {
					err = h.delete(last, 999)
				}
				if err != nil {
					t.Errorf("writer %d, step %d: %v", w, i, err)
					return
				}
			}
		})
	}
	all.Wait()
	if !refused {
		t.Error("everything has fitted")
	}
	return hands
}
