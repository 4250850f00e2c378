//go:build scenarios

package server

import (
	"encoding/binary"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/disk/mount"
)

// dropFiles puts these files into root and each folder below it.
func dropFiles(t *testing.T, root string, names ...string) {
	t.Helper()
	var dirs []string
	must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	}))
	for _, dir := range dirs {
		for _, name := range names {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600))
		}
	}
}

func saveAsUTF16(t *testing.T, path string) {
	t.Helper()
	text, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\uFEFF"+strings.ReplaceAll(readFile(t, path), "\n", "\r\n"))))
	must(t, err)
	must(t, os.WriteFile(path, text, 0o600))
}

func TestFilesOfOtherPrograms(t *testing.T) {
	disk := newBays(t, 1)[0].dir
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	key := newRootKey(m)
	line := []string{disk, "--root-key-file", key, "--raft-log", "segments"}
	usual := []string{"@eaDir/note", "#recycle/note", ".DS_Store", "._000001.sst", "Thumbs.db"}
	dropFiles(t, disk, usual...)
	started := m.Start(line...)
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	m.Run("cluster", "backup", "--into-blocks")
	m.Kill()
	dropFiles(t, disk, append(usual, "read me.txt", "New folder/note")...)
	saveAsUTF16(t, key)
	m.Start(append(line, "second")...)
	awaitTwoCopies(m)
	m.Run("cluster", "backup", "--into-blocks")
	m.Run("verify")
	load.Verify(s3)
}

func TestSecretsOfContainers(t *testing.T) {
	secrets := newBays(t, 1)[0].dir
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("data")
	key := filepath.Join(secrets, "key")
	m.Run("key", "create", "--allow", "all:*", "--save", key)
	must(t, os.Chmod(key, 0o440))
	m.Run("ls", "--use-key", key)
	must(t, os.Chmod(key, 0o644))
	expectFailure(m, "others can read", "ls", "--use-key", key)
	must(t, exec.Command("mount", "-o", "remount,bind,ro", secrets).Run())
	m.Run("ls", "--use-key", key)

	login := filepath.Join(m.Dir, "login.pem")
	must(t, os.WriteFile(login, []byte(readFile(t, filepath.Join(m.Dir, "data", "login.pem"))), 0o600))
	saveAsUTF16(t, login)
	m.Run("ls", "--endpoints", m.Await().Endpoints[0], "--tls-cert", login, "--tls-key", login, "--tls-ca", login)
}

func TestAFileSystemWithoutASize(t *testing.T) {
	needMachines(t)
	t.Parallel()
	pool := t.TempDir()
	must(t, exec.Command("mount", "-t", "ramfs", "none", pool).Run())
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", pool).Run() })
	m := NewMachine(t, ashlar, nil)
	expect(t, m.Refused(pool), "reports no size", "FOLDER=")
	started := m.Start(pool + "=1GB")
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 8)
	load.Verify(s3)
}

func TestAPoolWithoutMmap(t *testing.T) {
	needMachines(t)
	t.Parallel()
	pool := t.TempDir()
	if out, err := exec.Command("mergerfs", "-o", "cache.files=off,category.create=mfs,minfreespace=1M", t.TempDir()+":"+t.TempDir(), pool).CombinedOutput(); err != nil {
		t.Skipf("needs mergerfs: %v %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", pool).Run() })
	wait.Until(t, "the pool is mounted", func() bool { is, _ := mount.IsPoint(pool); return is })
	m := NewMachine(t, ashlar, nil)
	m.Launch(pool, "--raft-log", "database")
	wait.Until(t, "the server serves or ends", func() bool { return strings.Contains(m.Output(), "endpoints") || !m.IsRunning() })
	if m.IsRunning() {
		t.Skip("this kernel and this mergerfs have mmap without a cache")
	}
	expect(t, m.Refused(pool, "--raft-log", "database"), "mmap", "--raft-log segments", "--metadata-dir", "cache.files")
	line := []string{pool, "--metadata-dir", "ssd", "--format"}
	started := m.Start(line...)
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 16)
	m.Kill()
	m.Start(line...)
	load.Verify(s3)
}
