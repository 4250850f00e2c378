package logstore

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestAFailedSyncIsNotRead lets a write fail in a loop device whose sparse image cannot grow.
func TestAFailedSyncIsNotRead(t *testing.T) {
	tier.Need(t, tier.Full)
	run := func(words ...string) {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Skipf("%q needs root: %v: %s", words, err, out)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	below, dir := t.TempDir(), t.TempDir()
	image, path := filepath.Join(below, "image"), filepath.Join(dir, "log")
	run("mount", "-t", "tmpfs", "-o", "size=8M,huge=never", "tmpfs", below)
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", dir, below).Run() })
	run("truncate", "-s", "32M", image)
	run("mkfs.ext4", "-q", "-b", "4096", "-O", "^has_journal", image)
	run("mount", "-o", "loop", image, dir)
	f, err := os.Create(path)
	must(err)
	defer f.Close()
	_, err = f.Write(make([]byte, comparedAtOnce+100))
	must(err)
	must(f.Sync())
	must(checkStored(path))

	run("fallocate", "--dig-holes", image)
	_ = os.WriteFile(filepath.Join(below, "filler"), make([]byte, 8<<20), 0o600)
	entry := []byte("never stored")
	_, err = f.WriteAt(entry, 64<<10)
	must(err)
	isRead := func() bool {
		content, err := os.ReadFile(path)
		must(err)
		return bytes.Contains(content, entry)
	}
	if f.Sync() == nil || !isRead() {
		t.Skip("this kernel leaves no failed write in the page cache")
	}
	if checkStored(path) == nil && isRead() {
		t.Error("the file passes the check, and shows bytes that the disk lacks")
	}
}
