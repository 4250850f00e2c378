//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestRootKeyOnASubvolume(t *testing.T) {
	needMachines(t)
	t.Parallel()
	file, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	storetest.RunOrSkip(t, "truncate", "-s", "1G", file)
	storetest.RunOrSkip(t, "mkfs.btrfs", "-q", file)
	storetest.RunOrSkip(t, "mount", "-o", "loop", file, dir)
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", dir).Run() })
	storetest.RunOrSkip(t, "btrfs", "subvolume", "create", filepath.Join(dir, "config"))
	m := NewMachine(t, ashlar, nil)
	data, near, far := filepath.Join(dir, "data"), filepath.Join(dir, "config", "root.key"), newRootKey(m)
	must(t, os.WriteFile(near, []byte(readFile(t, far)), 0o600))

	expect(t, m.Refused(data, "--root-key-file", near), "same disk")
	expectFailure(m, "same disk", "blockserver", "--data", data, "--root-key-file", near)
	expectFailure(m, "same disk", "metaserver", "--bootstrap", "--dir", data, "--root-key-file", near)
	m.Start(data, "--root-key-file", far)
	m.Stop()

	m.Start(data, "--root-key-file", near)
	wait.Until(t, "doctor names both roles", func() bool {
		said, _ := m.Try("doctor")
		return regexp.MustCompile(`same disk as the data.*metaserver .*blockserver 1`).MatchString(said)
	})
	m.Stop()
	m.Start(data, "--root-key-file", far)
	wait.Until(t, "the finding ends", func() bool {
		said, _ := m.Try("doctor")
		return said != "" && !strings.Contains(said, "same disk as the data")
	})
}

// The mount point of a dead disk is a folder of the system disk, which has the root key.
func TestEncryptedMachineStartsWithADeadDisk(t *testing.T) {
	bays := newBays(t, 3)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Run("root-key", "new", "root.key")
	line := []string{bays[0].dir, bays[1].dir, bays[2].dir, "--root-key-file", "root.key"}
	m.Start(line...)
	m.Stop()
	bays[2].pull()
	m.Start(line...)
	m.Run("put", "start1.out", "docs/file")
	bays[2].expectUntouched()
}

func TestRefusalsKeepTheToken(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	// This is all that systemd 247 to 250 make of a unit with %d.
	one.Env = append(one.Env, "CREDENTIALS_DIRECTORY="+filepath.Dir(newRootKey(one)))
	one.Start("disk", "--listen", one.Address)
	expect(t, one.Run("token", "create", "--machine"), "--root-key-file FILE")

	for role, line := range map[string][]string{"meta": {"metaserver", "--dir", "meta"}, "block": {"blockserver", "--data", "blocks"}} {
		token := createToken(one, role)
		expectFailure(two, "requires encryption", append(line, "--listen", two.Address, "--join", one.Address+":7430", "--token", token)...)
		unused := regexp.MustCompile(role + ` +0 of `)
		if after := one.Run("token", "list"); !unused.MatchString(after) {
			t.Errorf("the refusal has used the token for %s:\n%s", role, after)
		}
	}
	words := one.JoinWords()
	expectFailure(two, "cannot be saved", "login", one.Address+":7430", "--token", words[3], "--save", "absent/login.pem")
	line := append(words, "disk{1...2}", "--listen", two.Address)
	expect(t, two.Refused(line...), "requires encryption: start with --root-key-file")
	if started := two.Start(append(line, "--root-key-file", newRootKey(two))...); len(started.Disks) != 2 {
		t.Errorf("the range has become %q", started.Disks)
	}
}
