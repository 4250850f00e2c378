//go:build scenarios

package server

import (
	"crypto/sha256"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// newRootKey makes a root key on a file system of its own, and returns its path.
func newRootKey(m *Machine) string {
	m.t.Helper()
	path := filepath.Join(newBays(m.t, 1)[0].dir, "root.key")
	m.Run("root-key", "new", path)
	return path
}

// makeRecoveryKey writes a new recovery key to the file "recovery".
func makeRecoveryKey(m *Machine) {
	m.t.Helper()
	must(m.t, os.WriteFile(filepath.Join(m.Dir, "recovery"), []byte(m.Run("cluster", "recovery-key")), 0o600))
}

// blockKeyFile makes each write of the second key file in a folder fail, until the result is called.
func blockKeyFile(m *Machine, folder string) (mend func()) {
	m.t.Helper()
	temporary := filepath.Join(m.Dir, folder, atrest.KeyFileCopy+durablefile.TempSuffix)
	must(m.t, os.MkdirAll(filepath.Join(temporary, "obstacle"), 0o700))
	return func() { must(m.t, os.RemoveAll(temporary)) }
}

func awaitFinding(m *Machine, code string) {
	m.t.Helper()
	var text string
	if !wait.For(func() bool {
		text, _ = m.Try("doctor", "-o", "json")
		return strings.Contains(text, `"`+code+`"`)
	}) {
		m.t.Fatalf("doctor does not find %s:\n%s", code, text)
	}
}

// digestFiles returns a digest of each file in these folders of m.
func digestFiles(m *Machine, folders ...string) map[string][sha256.Size]byte {
	m.t.Helper()
	digests := map[string][sha256.Size]byte{}
	for _, folder := range folders {
		must(m.t, filepath.WalkDir(filepath.Join(m.Dir, folder), func(path string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				digests[path] = sha256.Sum256([]byte(readFile(m.t, path)))
			}
			return err
		}))
	}
	return digests
}

func expectFailure(m *Machine, part string, args ...string) {
	m.t.Helper()
	out, err := m.Try(args...)
	if err == nil {
		m.t.Fatalf("ashlar %q has succeeded: %s", args, out)
	}
	expect(m.t, err.Error(), part)
}

// TestRootKeys follows the bad days of docs/operate/encryption.md on one store.
func TestRootKeys(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first, second, third := newRootKey(m), newRootKey(m), newRootKey(m)
	with := func(flags ...string) []string { return append([]string{"one", "two"}, flags...) }
	expectFailure(m, "exists", "root-key", "new", first)
	m.Run("root-key", "new", "near.key")
	expect(t, m.Refused(with("--root-key-file", "near.key")...), "same disk")

	started := m.Start(with("--root-key-file", first)...)
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	const nextStep = "ashlar cluster recovery-key"
	expect(t, m.Log(), "no recovery key opens the disks", nextStep)
	expect(t, m.Run("status"), "required, 4 of 4 servers", "WRONG   the cluster has no recovery key", nextStep, "never on a data disk")
	if said, err := m.Try("doctor"); err == nil || !strings.Contains(said, nextStep) {
		t.Fatalf("doctor ends with %v, and says: %s", err, said)
	}
	mend := blockKeyFile(m, "two")
	shownKey, unfinished := m.Try("cluster", "recovery-key")
	if unfinished == nil || !strings.Contains(unfinished.Error(), "does not open the folders") {
		t.Fatalf("recovery-key ends with %v, although its key does not open a disk", unfinished)
	}
	must(t, os.WriteFile(filepath.Join(m.Dir, "recovery"), []byte(shownKey), 0o600))
	wait.Until(t, "doctor names only the disk whose top folder lacks the recovery key", func() bool {
		said, _ := m.Try("doctor")
		return strings.Contains(readFile(t, filepath.Join(m.Dir, "two/blocks/data", atrest.KeyFileCopy)), `"recovery"`) &&
			regexp.MustCompile(`does not open the folders of: blockserver \d \([^)]*\)\n`).MatchString(said)
	})
	mend()
	awaitFinding(m, "encryption-keys")
	unlock := []string{"disk", "unlock", "one", "two", "--root-key-file", third, "--recovery-key-file", "recovery"}
	expectFailure(m, "in use", unlock...)
	m.Kill()

	before := digestFiles(m, "one", "two")
	expect(t, m.Refused(with()...), "no root key was given")
	expect(t, m.Refused(with("--root-key-file", second)...), "use the right one", "ashlar disk unlock")
	expectFailure(m, "not an encrypted folder", slices.Insert(slices.Clone(unlock), 4, "home")...)
	if !maps.Equal(before, digestFiles(m, "one", "two")) {
		t.Fatal("a start that was refused has changed files")
	}

	t.Log("rotation")
	const complete = "the rotation is complete"
	both := []string{"--root-key-file", second, "--old-root-key-file", first}
	must(t, os.CopyFS(filepath.Join(m.Dir, "one/meta.removed-1"), os.DirFS(filepath.Join(m.Dir, "one/meta"))))
	mend = blockKeyFile(m, "two/blocks/data")
	expect(t, m.Refused(with(both...)...), "still needs the old root key")
	mend()
	m.Launch(with(both...)...)
	wait.Until(t, complete, func() bool { return strings.Contains(m.Log(), complete) })
	m.Kill()
	old, err := atrest.ReadRootKey(first)
	must(t, err)
	for path := range digestFiles(m, "one", "two") {
		if strings.HasPrefix(filepath.Base(path), "ashlar-key") && strings.Contains(readFile(t, path), old.Name()) {
			t.Errorf("%s is still for the old root key", path)
		}
	}
	expect(t, m.Refused(with("--root-key-file", first)...), "use the right one")
	m.Start(with("--root-key-file", second)...)
	awaitStatus(m, "all roles have the new key", func(s status) bool { return s.voters() == 2 && s.hasCopies(2) })
	load.Verify(s3)
	m.Stop()

	t.Log("a lost root key, and a key service that is down at first")
	warning, err := m.Command("disk", "unlock", "one", "two", "--root-key-file", "near.key", "--recovery-key-file", "recovery").CombinedOutput()
	must(t, err)
	expect(t, string(warning), "warning", "same disk")
	m.Run(unlock...)
	expect(t, m.Refused(with("--root-key-file", second)...), "use the right one")
	m.Env = append(m.Env, "ASHLAR_SERVER_ROOT_KEY_COMMAND=cat vault")
	m.Launch(with()...)
	wait.Until(t, "the key command has failed", func() bool { return strings.Contains(m.Log(), "root key command failed") })
	m.Run("health", "--live")
	expectFailure(m, "503", "health")
	must(t, os.Symlink(third, filepath.Join(m.Dir, "vault")))
	m.Await()
	awaitStatus(m, "all roles are unlocked", func(s status) bool { return s.voters() == 2 && s.hasCopies(2) })
	load.Verify(s3)
	printed := m.Log() + m.Output() + m.Run("config", "view", "--resolved")
	if strings.Contains(printed, strings.TrimSpace(readFile(t, third))) || strings.Contains(printed, "cat vault") {
		t.Fatal("the root key, or the arguments of its command, were printed")
	}
}

func TestRotationNamesAMissingDisk(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	old, fresh := newRootKey(m), newRootKey(m)
	m.Start("one", "two", "three", "--root-key-file", old)
	m.Stop()
	m.Start("one", "two", "--root-key-file", fresh, "--old-root-key-file", old)
	m.Stop()
	if expect(t, m.Log(), "keep the old root key", "three"); strings.Contains(m.Log(), "rotation is complete") {
		t.Fatal("the rotation is called complete without a disk")
	}
	expect(t, m.Refused("one", "two", "three", "--root-key-file", fresh), "three", "--old-root-key-file")
}

// TestRebuildWithRecoveryKey loses the root key and all metadata.
func TestRebuildWithRecoveryKey(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	lost, fresh := newRootKey(m), newRootKey(m)
	started := m.Start("one", "two", "--root-key-file", lost)
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	makeRecoveryKey(m)
	awaitFinding(m, "encryption-keys")
	m.Run("cluster", "backup", "--into-blocks")
	// Only the command line can ask for a plain file.
	m.Env = append(m.Env, "ASHLAR_CLUSTER_BACKUP_PLAIN=true", "ASHLAR_REBUILD_PLAIN=true")
	expect(t, m.Run("cluster", "backup", "backup", "-o", "json"), `"encrypted"`)
	m.Kill()
	for _, path := range []string{lost, filepath.Join(m.Dir, "one", "meta"), filepath.Join(m.Dir, "two", "meta"), filepath.Join(m.Dir, "home")} {
		must(t, os.RemoveAll(path))
	}

	expectFailure(m, "is encrypted", "rebuild", "found", "--data", "one", "--data", "two")
	said := m.Run("rebuild", "found", "--data", "one", "--data", "two", "--recovery-key-file", "recovery")
	expect(t, said, "0 objects cannot be read")
	if strings.Contains(readFile(t, filepath.Join(m.Dir, "found")), "first key") {
		t.Fatal("the rebuilt file is plain")
	}
	m.Run("disk", "unlock", "one", "two", "--root-key-file", fresh, "--recovery-key-file", "recovery")
	generation := regexp.MustCompile(`--restore-generation (\d+)`).FindStringSubmatch(said)[1]
	m.Start("one", "two", "--root-key-file", fresh, "--restore-from", "found", "--restore-generation", generation, "--recovery-key-file", "recovery")
	load.Verify(s3)
	load.Write(s3, 4)
	expect(t, m.Run("cluster", "set"), "required")
}

// TestEncryptedRoles gives the root key to servers that run by themselves.
func TestEncryptedRoles(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	secrets := t.TempDir()
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: ashlar, Metaservers: 2, Secrets: secrets})
	expect(t, readFile(t, c.Meta[0].Data+".log"), "no recovery key opens the folders", "`ashlar cluster recovery-key`")
	for _, member := range c.Members() {
		must(t, member.Restart())
	}
	must(t, c.WaitReady(ctx))
	out, err := c.Command(ctx, "status").CombinedOutput()
	must(t, err)
	expect(t, string(out), "required, 5 of 5 servers")

	fresh := filepath.Join(t.TempDir(), "root.key")
	_, err = atrest.CreateRootKey(fresh)
	must(t, err)
	for _, member := range []*cluster.Member{c.Meta[1], c.Block[0]} {
		member.Kill()
		must(t, member.Start("--root-key-command=cat "+fresh, "--old-root-key-file", filepath.Join(secrets, "root.key")))
		wait.Until(t, member.Name+" has rotated its key", func() bool {
			return strings.Contains(readFile(t, member.Data+".log"), "the rotation is complete")
		})
		must(t, member.WithArgs("--root-key-command=cat "+fresh).Restart())
	}
	must(t, c.WaitReady(ctx))
}

// conversion is what `ashlar cluster encrypt` prints.
type conversion struct {
	Required bool `json:"encryption_required"`
	Erase    []struct{ Folders []string }
}

func convert(m *Machine) (c conversion, err error) {
	m.t.Helper()
	out, err := m.Try("cluster", "encrypt", "-o", "json")
	if failed := json.Unmarshal([]byte(out), &c); failed != nil || c.Required != (err == nil) {
		m.t.Fatalf("cluster encrypt has printed %q, and ended with %v", out, err)
	}
	return c, err
}

// awaitReplaced waits until the log says that a disk is to be erased.
func awaitReplaced(m *Machine, disk string) {
	m.t.Helper()
	wait.Until(m.t, "the log names "+disk, func() bool { return strings.Contains(m.Log(), disk+" is not encrypted, and has left the cluster") })
}

// TestConvertOneMachine replaces three disks under load: one first, and then two, of which one reuses the first disk.
func TestConvertOneMachine(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	key := newRootKey(m)
	started := m.Start("old1", "old2", "old3")
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 20)
	if _, err := convert(m); err == nil || !strings.Contains(err.Error(), "no encrypted disk is ready") {
		t.Fatalf("without an encrypted disk: %v", err)
	}
	m.Stop()

	m.Start("old1", "old2", "old3", "new1", "--root-key-file", key)
	expectFailure(m, "unencrypted folders", "cluster", "set", "--encryption", "required")
	expectFailure(m, "no recovery key", "cluster", "encrypt")
	makeRecoveryKey(m)
	awaitFinding(m, "plain-folders")
	stop := load.Start(s3)
	done, err := convert(m)
	if err == nil || len(done.Erase) != 1 || len(done.Erase[0].Folders) != 1 {
		t.Fatalf("with one encrypted disk: %+v, %v", done, err)
	}
	if again, err := convert(m); err == nil || len(again.Erase) != 1 {
		t.Fatalf("a second run without another disk: %+v, %v", again, err)
	}
	freed := filepath.Dir(done.Erase[0].Folders[0])
	awaitReplaced(m, freed)
	must(t, os.RemoveAll(freed))
	awaitStatus(m, "the store is whole", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	stop()
	m.Stop()

	line := []string{"old1", "old2", "old3", "new1", "new2", "--root-key-file", key}
	m.Start(line...)
	interrupted, progress := m.Command("cluster", "encrypt"), filepath.Join(m.Dir, "progress")
	interrupted.Stderr, err = os.Create(progress)
	must(t, err)
	must(t, interrupted.Start())
	wait.Until(t, "the drain begins", func() bool { return strings.Contains(readFile(t, progress), "draining node") })
	m.Kill()
	_ = interrupted.Process.Kill()
	_ = interrupted.Wait()
	m.Start(line...)
	stop = load.Start(s3)
	if done, err = convert(m); err != nil || len(done.Erase) != 3 {
		t.Fatalf("%+v, %v", done, err)
	}
	left := []string{filepath.Base(freed), "new1", "new2"}
	plain := slices.DeleteFunc([]string{"old1", "old2", "old3"}, func(disk string) bool { return disk == left[0] })
	before := map[string][sha256.Size]byte{}
	for _, disk := range plain {
		awaitReplaced(m, disk)
		maps.Copy(before, digestFiles(m, disk))
	}
	awaitStatus(m, "the store is whole", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	load.AwaitMore(10)
	stop()
	if failures := load.Failures(); len(failures) > 0 {
		t.Errorf("requests have failed during the conversion: %v", failures)
	}
	m.Stop()
	m.Start(line...)
	m.Stop()
	if after := digestFiles(m, plain...); !maps.Equal(before, after) {
		maps.DeleteFunc(after, func(path string, digest [sha256.Size]byte) bool { return before[path] == digest })
		t.Errorf("the plain disks are still written; new or changed: %q", slices.Sorted(maps.Keys(after)))
	}

	m.Start(append(left, "--root-key-file", key)...)
	load.Verify(s3)
	awaitFinding(m, "encryption-keys")
	expect(t, m.Run("status"), "required, 6 of 6 servers")
	if strings.Contains(m.Log(), "--lost") {
		t.Error("the server misses a plain disk")
	}
}

// TestConvertOneDisk moves the only metaserver, and the only copy of each block.
func TestConvertOneDisk(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	key := newRootKey(m)
	started := m.Start("old")
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	makeRecoveryKey(m)
	m.Stop()
	expect(t, m.Refused("old", "--root-key-file", key), "would not be encrypted", "ashlar cluster encrypt")
	m.Start("old", "new", "--root-key-file", key)
	if done, err := convert(m); err != nil || len(done.Erase) != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	// The operator does not wait for the machine.
	m.Kill()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "old")))
	m.Start("new", "--root-key-file", key)
	load.Verify(s3)
	load.Write(s3, 4)
	awaitFinding(m, "encryption-keys")
}

// TestConvertThreeMachines moves the only voter of each machine, while they serve HTTPS.
func TestConvertThreeMachines(t *testing.T) {
	hosts := newMachines(t, "host1", "host2", "host3")
	t.Parallel()
	first := hosts[0]
	started := first.Start("old", "--listen", first.Address)
	for _, m := range hosts[1:] {
		m.Start(slices.Concat([]string{"old", "--listen", m.Address}, first.JoinWords())...)
	}
	isWhole := func(s status) bool { return s.voters() == 3 && s.hasCopies(3) }
	awaitStatus(first, "three machines vote", isWhole)
	makeRecoveryKey(first)
	s3 := first.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 20)
	keys := map[*Machine]string{}
	for _, m := range hosts {
		keys[m] = newRootKey(m)
		m.Stop()
		m.Start("old", "new", "--listen", m.Address, "--root-key-file", keys[m])
	}
	stop := load.Start(s3)
	if done, err := convert(first); err != nil || len(done.Erase) != 3 {
		t.Fatalf("%+v, %v", done, err)
	}
	if list := first.Run("member", "list"); len(regexp.MustCompile(`(?m)^\S+ +(voter|leader) `).FindAllString(list, -1)) != 3 {
		t.Errorf("the disks are to be erased before three metaservers vote:\n%s", list)
	}
	awaitStatus(first, "three machines vote again", isWhole)
	stop()
	if failures := load.Failures(); len(failures) > 0 {
		t.Errorf("requests have failed during the conversion: %v", failures)
	}
	for _, m := range hosts {
		awaitReplaced(m, "old")
		if strings.Contains(m.Log(), "demote") {
			t.Error("a voter has lost its vote while another moved")
		}
		if regexp.MustCompile(`BEGIN (EC )?PRIVATE KEY`).MatchString(readFile(t, filepath.Join(m.Dir, "new", "https.pem"))) {
			t.Error("the key for HTTPS is plain")
		}
	}
	for _, m := range hosts {
		m.Kill()
		must(t, os.RemoveAll(filepath.Join(m.Dir, "old")))
	}
	for _, m := range hosts {
		m.Launch("new", "--listen", m.Address, "--root-key-file", keys[m])
	}
	first.Await()
	awaitStatus(first, "the cluster is back", isWhole)
	load.Verify(s3)
}
