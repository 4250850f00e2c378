//go:build scenarios

package server

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// checkExportWithoutWrites exports a store after stopWrites, although a policy denies reading its bucket.
func checkExportWithoutWrites(m *Machine, stopWrites func()) {
	t, usb, content := m.t, m.t.TempDir(), randomBytes(3<<20)
	must(t, os.WriteFile(filepath.Join(m.Dir, "film"), content, 0o600))
	must(t, os.WriteFile(filepath.Join(m.Dir, "policy"),
		[]byte(`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:Get*","Resource":"arn:aws:s3:::docs/*"}]}`), 0o600))
	m.Run("put", "policy", "docs/film")
	m.Run("export", usb)
	m.Run("put", "film", "docs/film")
	m.Run("bucket", "set", "docs", "--policy", "policy")
	stopWrites()
	expect(t, m.Run("export", usb, "--expect-every", "24h"), "run 2 is complete")
	m.Run("export", "verify", usb)
	if got, err := os.ReadFile(filepath.Join(usb, "docs", "film")); !bytes.Equal(got, content) {
		t.Errorf("the exported file has other content: %v", err)
	}
}

func TestExportWhileServingOnlyReads(t *testing.T) {
	bays := newBays(t, 2)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start(bays[0].dir, bays[1].dir)
	checkExportWithoutWrites(m, func() {
		bays[0].pull()
		wait.Until(t, "the store serves only reads", func() bool {
			out, _ := m.Try("status")
			return strings.Contains(out, "serves only reads")
		})
	})
	expect(t, m.Log(), "an export ignores a bucket's policy")
}

func TestExportOfAFullStore(t *testing.T) {
	needMachines(t)
	t.Parallel()
	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=600m", "tmpfs", disk).CombinedOutput(); err != nil {
		t.Skipf("mounting needs root: %s", out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", disk).Run() })
	m := NewMachine(t, ashlar, nil)
	m.Start(disk)
	inside := filepath.Join(disk, "backup")
	must(t, os.Mkdir(inside, 0o700))
	expect(t, fmt.Sprint(m.Try("export", inside)), "own data folder")
	checkExportWithoutWrites(m, func() {
		attempt := 0
		wait.Until(t, "the store refuses a snapshot", func() bool {
			_ = exec.Command("sh", "-c", `cat /dev/zero >>"$0"/other`, inside).Run() // It ends when the disk is full.
			attempt++
			_, err := m.Try("snapshot", "create", "docs", fmt.Sprint("s", attempt))
			return err != nil
		})
	})
}
