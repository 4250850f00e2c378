//go:build scenarios

package server

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// keepCopy copies a certificate file of m, as a backup of its disk would, and returns the copy.
func keepCopy(m *Machine, name string) string {
	m.t.Helper()
	kept := filepath.Join(m.t.TempDir(), "kept.pem")
	must(m.t, os.WriteFile(kept, []byte(readFile(m.t, filepath.Join(m.Dir, name))), 0o600))
	return kept
}

// withCertificate returns the arguments of a command that uses this file in place of a login.
func withCertificate(file, endpoint string, args ...string) []string {
	return append(args, "--endpoints", endpoint, "--tls-cert", file, "--tls-key", file, "--tls-ca", file, "--connect-timeout", "3s")
}

// awaitRefused waits until the metaserver at endpoint refuses the certificate for this reason.
func awaitRefused(m *Machine, file, endpoint, reason string) {
	m.t.Helper()
	var err error
	if !wait.For(func() bool {
		_, err = m.Try(withCertificate(file, endpoint, "ls")...)
		return err != nil && strings.Contains(err.Error(), reason)
	}) {
		m.t.Fatalf("a certificate of a removed disk is not refused with %q: %v", reason, err)
	}
}

// listPrivateKeys returns the files below dir that have a private key.
func listPrivateKeys(dir string) (found []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte("PRIVATE KEY")) {
			found = append(found, path)
		}
		return nil
	})
	return found
}

func TestARemovedDiskOpensNothing(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, end := range []string{"runs on", "is killed"} {
		t.Run("the server "+end, func(t *testing.T) {
			t.Parallel()
			m, line := NewMachine(t, ashlar, nil), []string{"old", "b", "c", "new"}
			first := m.Start(line...)
			awaitStatus(m, "the store is whole", func(s status) bool { return s.voters() == 3 && len(s.Blockservers) == 4 })
			c := m.S3(first, first.Key())
			load := NewLoad(t, c)
			load.Write(c, 4)
			old, endpoint := filepath.Join(m.Dir, "old"), first.Endpoints[1]
			login, block := keepCopy(m, "old/login.pem"), keepCopy(m, "old/blocks/ashlar-tls.pem")
			m.Run(withCertificate(login, endpoint, "ls")...)
			awaitRefused(m, block, endpoint, "role block")

			m.AwaitSuccess("node", "drain", old, "--wait")
			m.AwaitSuccess("node", "remove", old)
			if end == "is killed" {
				m.Kill()
				c = m.S3(m.Start(line...), first.Key())
			}
			awaitRefused(m, block, endpoint, "was removed")
			awaitRefused(m, login, endpoint, "was revoked")
			if keys := listPrivateKeys(old); len(keys) > 0 {
				t.Errorf("the removed disk keeps %q", keys)
			}
			if metadata, _ := filepath.Glob(filepath.Join(old, "meta*")); len(metadata) > 0 {
				t.Errorf("the removed disk keeps %q", metadata)
			}
			load.Write(c, 4)
			m.Run("token", "create")

			// The disks that stay have the new login, and old settings bring nothing back.
			m.Stop()
			load.Verify(m.S3(m.Start(line...), first.Key()))
			awaitRefused(m, login, endpoint, "was revoked")
			if keys := listPrivateKeys(old); len(keys) > 0 {
				t.Errorf("a start has written %q", keys)
			}
		})
	}
}

// The disk has missed a change of the login, so it holds one that no other disk has.
func TestALostDiskOpensNothing(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("a", "b", "c")
	awaitStatus(m, "the store is whole", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	lost := awaitLoginDisk(m, "a", "b", "c")
	m.Stop()
	login, block := keepCopy(m, lost+"/login.pem"), keepCopy(m, lost+"/blocks/ashlar-tls.pem")
	must(t, os.RemoveAll(filepath.Join(m.Dir, lost)))
	others := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == lost })
	m.Start(others...)
	awaitLoginDisk(m, others...)
	expect(t, awaitNotes(m, "disk", "forget", filepath.Join(m.Dir, lost)), "Erase or destroy it")
	endpoint := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(m.AwaitSuccess("member", "list"))
	awaitRefused(m, block, endpoint, "was removed")
	awaitRefused(m, login, endpoint, "was revoked")
	m.Run("token", "create")
}

// awaitLoginDisk waits until the machine's login names the node of one of these folders, and returns that folder.
func awaitLoginDisk(m *Machine, folders ...string) (found string) {
	m.t.Helper()
	wait.Until(m.t, "the login names a node", func() bool {
		marker := readFile(m.t, filepath.Join(m.Dir, folders[0], "ashlar-server.json"))
		for _, folder := range folders {
			if strings.Contains(marker, `"login_disk": "`+m.DiskID(folder)) {
				found = folder
			}
		}
		return found != ""
	})
	return found
}

func TestARemovedMachineOpensNothing(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	one.Start("a", "b", "--listen", one.Address, "--zone", "one")

	// The printed line works as it is, and its token only once.
	printed := strings.Fields(one.Run("token", "create", "--machine"))
	if slices.Contains(printed, "--token") {
		t.Errorf("%q has the token in the arguments", printed)
	}
	env := two.Env
	two.Env = append(slices.Clone(env), printed[0])
	token := strings.TrimPrefix(printed[0], "ASHLAR_SERVER_TOKEN=")
	line := []string{"a", "b", "--listen", two.Address, "--zone", "two", "--join", printed[len(printed)-1]}
	two.Start(line...)
	awaitRefusal(one, "which is its limit", "login", one.Address+":7430", "--token", token, "--save", "spare.pem")

	awaitLoginDisk(two, "a", "b")
	login, endpoint := keepCopy(two, "a/login.pem"), one.Address+":7400"
	one.Run(withCertificate(login, endpoint, "token", "create")...)
	one.AwaitSuccess("node", "drain", "--machine", "two", "--wait")
	two.Stop()
	one.AwaitSuccess("node", "remove", "--machine", "two")
	awaitRefused(one, login, endpoint, "its machine was removed")
	awaitRefusal(one, "its machine was removed", withCertificate(login, endpoint, "token", "create")...)
	// It may have stopped before it erased its CA, and then serves until it learns of its removal.
	two.LaunchRole("server", line...)
	wait.Until(t, "the removed machine ends", func() bool { return !two.IsRunning() })
	_, refusal, _ := strings.Cut(two.Log(), "\nashlar: ")
	t.Log(refusal)
	if !strings.Contains(refusal, "was removed") {
		expect(t, refusal, "does not accept this machine any more")
	}
	for _, file := range listMatches(two, "?/login.pem") {
		awaitRefused(one, file, endpoint, "was revoked")
	}
}

// The machine still has the CA, and logs in with it before it learns of its removal.
func TestALostMachineThatReturnsKeepsNoLogin(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	one.Start("a", "b", "--listen", one.Address, "--zone", "one")
	line := []string{"a", "--listen", two.Address, "--zone", "two"}
	two.Start(append(line, one.JoinWords()...)...)
	awaitRoles(one, "one one two")
	awaitLoginDisk(two, "a")
	login := keepCopy(two, "a/login.pem")
	two.Kill()
	one.AwaitSuccess("node", "remove", "--machine", "two")
	awaitRefused(one, login, one.Address+":7400", "its machine was removed")

	two.Launch(line...)
	wait.Until(t, "the machine ends", func() bool { return !two.IsRunning() })
	expect(t, two.Log(), "this machine was removed")
	if keys := listPrivateKeys(filepath.Join(two.Dir, "a")); len(keys) > 0 {
		t.Errorf("the removed machine keeps %q", keys)
	}
	shared := listPrivateKeys(filepath.Join(two.Dir, "home"))
	if len(shared) != 1 {
		t.Fatalf("the logins for commands are %q", shared)
	}
	awaitRefused(one, shared[0], one.Address+":7400", "was revoked")
}

func TestRemovedRolesOpenNothing(t *testing.T) {
	all := newMachines(t, "meta1", "meta2", "block1", "block2")
	t.Parallel()
	leaving, staying, blocks := all[0], all[1], all[2:]
	bootstrap := []string{"--dir", "meta", "--listen", leaving.Address, "--bootstrap", "--listen-first", "0s", "--redundancy", "1", "--quorum", "1"}
	leaving.LaunchRole("metaserver", bootstrap...)
	admin, endpoint := leaving.Address+":7430", staying.Address+":7400"
	leaving.AwaitSuccess("login", admin, "--dir", "meta")
	wait.Until(t, "the lines are printed", func() bool { return strings.Contains(leaving.Output(), "ashlar login") })
	staying.Env = append(staying.Env, regexp.MustCompile(`ASHLAR_METASERVER_TOKEN=\S+`).FindString(leaving.Output()))
	staying.LaunchRole("metaserver", "--dir", "meta", "--listen", staying.Address, "--join", admin)
	awaitStatus(leaving, "two voters", func(s status) bool { return s.voters() == 2 })
	expect(t, leaving.Run("token", "list"), " 1 of 2 ")
	operator := staying
	operator.AwaitSuccess("login", staying.Address+":7430", "--dir", "meta")
	blockLine := func(m *Machine) []string {
		return []string{"--data", "blocks", "--listen", m.Address, "--join", admin, "--token", createToken(operator, "block")}
	}
	for i, m := range blocks {
		m.LaunchRole("blockserver", blockLine(m)...)
		awaitStatus(operator, "the node is up", func(s status) bool { return len(s.Blockservers) == i+1 })
	}

	certificate := keepCopy(blocks[0], "blocks/ashlar-tls.pem")
	awaitRefused(operator, certificate, endpoint, "role block")
	operator.AwaitSuccess("node", "drain", "1", "--wait")
	operator.AwaitSuccess("node", "remove", "1")
	awaitRefused(operator, certificate, endpoint, "was removed")
	wait.Until(t, "the removed blockserver ends", func() bool { return !blocks[0].IsRunning() })
	expect(t, blocks[0].RefusedRole("blockserver", blockLine(blocks[0])...), "was removed")
	awaitFinding(operator, "join-refused")

	operator.AwaitSuccess("member", "remove", leaving.Address+":7400", "--accept-risk")
	wait.Until(t, "the removed metaserver ends", func() bool { return !leaving.IsRunning() })
	folder := filepath.Join(leaving.Dir, "meta")
	expectErased := func() {
		t.Helper()
		_, err := os.Stat(filepath.Join(folder, "replica"))
		if keys := listPrivateKeys(folder); len(keys) > 0 || err == nil {
			t.Errorf("the removed metaserver keeps %q, and its metadata: %v", keys, err == nil)
		}
	}
	expectErased()

	// This is the folder after a crash in the erasure. Its old settings must not begin a second cluster.
	must(t, os.WriteFile(filepath.Join(folder, "ashlar-authority.pem"), []byte(readFile(t, filepath.Join(staying.Dir, "meta/ashlar-authority.pem"))), 0o600))
	must(t, os.Mkdir(filepath.Join(folder, "replica"), 0o700))
	expect(t, leaving.RefusedRole("metaserver", bootstrap...), "was removed", "are erased")
	expectErased()
	operator.AwaitSuccess("token", "create")
}

func TestTheJournalGetsNoSecret(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte("keys:\n  app:\n    allow: [\"read:*\"]\n"), 0o600))
	// systemd names the device and the inode of the output.
	unit := filepath.Join(m.Dir, "unit")
	must(t, os.WriteFile(unit, []byte("#!/bin/sh\nJOURNAL_STREAM=$(stat -L -c %d:%i /proc/$$/fd/1) exec "+ashlar+" \"$@\"\n"), 0o700))
	start := func(role string, args ...string) {
		t.Helper()
		m.SetBinary(unit)
		m.LaunchRole(role, append(args, "--listen", m.Address)...)
		m.SetBinary(ashlar)
		wait.Until(t, "the server has started", func() bool { return strings.Contains(m.Output(), "ashlar token create") || !m.IsRunning() })
		if journal := m.Output() + m.Log(); regexp.MustCompile(`(?i)secret_|"secret"|ashlar-join`).MatchString(journal) {
			t.Errorf("the journal has a secret:\n%s", journal)
		}
	}
	follow := func(command string) {
		t.Helper()
		expect(t, m.Output(), command)
		line := regexp.MustCompile(command + `[^\n` + "`]*").FindString(m.Output())
		m.Run(strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]...)
	}

	start("server", "plain")
	follow("ashlar key create --name")
	follow("ashlar token create --machine")
	m.Stop()
	start("server", "declared", "--setup", "setup.yaml", "--format")
	follow("ashlar key rotate")
	m.Stop()
	start("metaserver", "--dir", "meta", "--bootstrap", "--listen-first", "0s")
	follow("ashlar login")
	follow("ashlar cluster recovery-key")
}
