package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// runningMachine is a machine in the process of a test.
type runningMachine struct {
	*machine.Machine
	client *client.Client
	// login is the file with the login that the machine has shared, for commands.
	login string
	stop  func()
}

func runMachine(t *testing.T, cfg machine.Config) *runningMachine {
	t.Helper()
	m := &runningMachine{login: filepath.Join(t.TempDir(), "login.pem")}
	cfg.Logger, cfg.BackupEvery = servers.Logger(t), time.Hour
	cfg.ShareLogin = func(text []byte) {
		if err := join.WriteSecret(m.login, text); err != nil {
			t.Error(err)
		}
	}
	var err error
	if m.Machine, err = machine.Open(cfg); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		if err := m.Run(ctx); err != nil {
			t.Error(err)
		}
		m.Close()
	}()
	m.stop = func() { cancel(); <-ended }
	t.Cleanup(m.stop)
	if m.client, err = m.AwaitClient(ctx); err != nil {
		t.Fatal(err)
	}
	return m
}

func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			var stored []byte
			if stored, err = os.ReadFile(path); os.IsNotExist(err) {
				return nil // An open table deletes its old files in the background.
			}
			files[path] = string(stored)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// filesThatShow returns the files below dir that have a planted name or a private key.
func filesThatShow(t *testing.T, dir string) (paths []string) {
	t.Helper()
	for path, stored := range readTree(t, dir) {
		if strings.Contains(stored, "planted-") || strings.Contains(stored, "PRIVATE KEY") {
			paths = append(paths, path)
		}
	}
	return paths
}

// keyFolders returns the folders with key files on the disks in dir.
func keyFolders(dir string) (folders []string) {
	for _, pattern := range []string{"*", "*/meta", "*/blocks/data"} {
		found, _ := filepath.Glob(filepath.Join(dir, pattern))
		folders = append(folders, found...)
	}
	return folders
}

// TestEncryptedMachineComesBack loses the root key and all metadata of a machine. Its disks and the recovery key are enough.
func TestEncryptedMachineComesBack(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	disks, files := t.TempDir(), t.TempDir()
	first, second := filepath.Join(disks, "first"), filepath.Join(disks, "second")
	file := func(name string) string { return filepath.Join(files, name) }
	root, err := atrest.CreateRootKey(file("root.key"))
	if err != nil {
		t.Fatal(err)
	}
	cfg := machine.Config{Disks: []store.Dir{{Path: first}, {Path: second}}, Keys: atrest.Keys{Root: root}, BasePort: cluster.ReserveBasePort(t)}
	m := runMachine(t, cfg)
	var endpoint, adminAddress string
	expect := func(succeeds bool, part string, args ...string) {
		t.Helper()
		code, stdout, stderr := runCommand(t, nil, append(args, "--endpoints", endpoint, "--tls-cert", m.login, "--tls-key", m.login, "--tls-ca", m.login)...)
		if (code == 0) != succeeds || !strings.Contains(stdout+stderr, part) {
			t.Fatalf("%v: exit %d\n%s%s", args, code, stdout, stderr)
		}
	}
	status, err := m.client.Status(t.Context())
	if err != nil || !status.GetEncryptionRequired() {
		t.Fatalf("the status of the new cluster: %v, %v", status, err)
	}
	endpoint, adminAddress = status.GetMembers()[0].GetClientAddress(), status.GetMembers()[0].GetAdminAddress()
	content := bytes.Repeat([]byte("planted-content"), 20_000)
	if _, err := m.client.Put(t.Context(), "docs", "planted-name", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	expect(false, "ashlar cluster recovery-key", "cluster", "backup", file("early"))

	var recovery sealed.Key
	err = m.Welcome(t.Context(), machine.Wishes{RecoveryKey: true}, func(w machine.Welcome) (err error) {
		recovery, err = sealed.ParseKey(w.RecoveryKey)
		return errors.Join(err, os.WriteFile(file("recovery.key"), []byte(w.RecoveryKey), 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the recovery key opens all folders", func() bool {
		for _, dir := range keyFolders(disks) {
			if f, _ := atrest.OpenFolder(atrest.Dir(dir), atrest.Keys{Recovery: recovery.Private()}); f.Recovery() == nil {
				return false
			}
		}
		return true
	})
	expect(true, "needs the recovery key that ends in "+recovery.Name(), "cluster", "backup", file("backup"))
	expect(true, "metadata of cluster", "cluster", "backup", "--plain", file("plain"))
	expect(true, "into the cluster's blocks", "cluster", "backup", "--into-blocks")
	meta := filepath.Join(first, "meta")
	expect(false, "no root key was given", "login", adminAddress, "--dir", meta, "--save", filepath.Join(t.TempDir(), "login"))
	expect(true, "logged in", "login", adminAddress, "--dir", meta, "--save", filepath.Join(t.TempDir(), "login"), "--root-key-file", file("root.key"))
	expect(true, "", "bucket", "create", "vault", "--lock")
	expect(true, "for one hour", "cluster", "last-resort", "--dir", meta, "--yes", "--recovery-key-file", file("recovery.key"))
	m.stop()

	before := readTree(t, disks)
	cfg.Keys = atrest.Keys{Root: atrest.NewRootKey()}
	if _, err := machine.Open(cfg); !errors.Is(err, atrest.ErrLocked) || !maps.Equal(before, readTree(t, disks)) {
		t.Fatalf("a start with another root key is not refused, or changes files: %v", err)
	}
	if err := errors.Join(os.RemoveAll(meta), os.RemoveAll(filepath.Join(second, "meta"))); err != nil {
		t.Fatal(err)
	}
	expect(false, "no root key was given", "rebuild", file("found"), "--data", first)
	expect(true, "The file is encrypted", "rebuild", file("found"), "--data", first, "--recovery-key-file", file("recovery.key"))
	if left, _ := filepath.Glob(file("*.part")); len(left) > 0 {
		t.Errorf("temporary files are left: %v", left)
	}
	if shown := filesThatShow(t, files); len(shown) != 1 || shown[0] != file("plain") {
		t.Errorf("only the plain backup should show the name, but these do: %v", shown)
	}

	for _, dir := range keyFolders(disks) {
		f, err := atrest.OpenFolder(atrest.Dir(dir), atrest.Keys{Root: cfg.Keys.Root, Recovery: recovery.Private()})
		if err = errors.Join(err, f.Update()); err != nil {
			t.Fatal(err)
		}
	}
	cfg.Restore = machine.Restore{From: file("found"), Generation: 2, RecoveryKey: func(context.Context) (string, error) { return recovery.Text(), nil }}
	runMachine(t, cfg).stop()
	cfg.Keys, cfg.Restore = atrest.Keys{Root: atrest.NewRootKey(), OldRoot: cfg.Keys.Root}, machine.Restore{}
	runMachine(t, cfg).stop()
	cfg.Keys.OldRoot = nil
	m = runMachine(t, cfg)
	wait.Until(t, "the object can be read", func() bool {
		r, err := m.client.Get(t.Context(), "docs", "planted-name")
		if err != nil {
			return false
		}
		defer r.Close()
		got, err := io.ReadAll(r)
		return err == nil && bytes.Equal(got, content)
	})
	m.stop()
	if shown := filesThatShow(t, disks); len(shown) > 0 {
		t.Errorf("these files of the disks show a name or a key: %v", shown)
	}
}
