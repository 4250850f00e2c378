//go:build scenarios

package server

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// filledStore is a store with each kind of object, and a key that its last log entry has revoked.
type filledStore struct {
	*Machine
	c, revoked *s3test.Client
	load       *Load
	large      []byte
}

func fillStore(m *Machine, line []string) *filledStore {
	t, first := m.t, m.Start(line...)
	s := &filledStore{Machine: m, c: m.S3(first, first.Key())}
	s.load = NewLoad(t, s.c)
	s.load.Write(s.c, 8)

	// A read of more than one page of blocks asks for a hold before it begins.
	s.large = randomBytes((protocol.MaxBlocksPerPage + 10) << 17)
	m.Run("bucket", "create", "big", "--block-size", "128KiB")
	putInTwoParts(t, s.c, "/big/parts", s.large)

	m.Run("key", "create", "--allow", "read,list:big", "--save", "reader.key")
	made := m.Run("key", "create", "--allow", "read,list:big", "-o", "json")
	key := s3.OneKey{ID: findMatch(t, made, `"id": *"(.*?)"`), Secret: findMatch(t, made, `"secret": *"(.*?)"`)}
	s.revoked = m.S3(first, key)
	_, err := send(t.Context(), s.revoked, s3test.Request{Method: http.MethodGet, Path: "/big"})
	must(t, err)
	m.Run("key", "revoke", key.ID)
	return s
}

// expectOnlyReads takes the cause as the operator sees it, with the disk's folder, and as clients do.
func (s *filledStore) expectOnlyReads(finding, cause string) {
	t := s.t
	t.Helper()
	var out string
	if !wait.For(func() bool {
		out, _ = s.Try("status")
		return strings.Contains(out, "serves only reads") && strings.Contains(out, finding)
	}) {
		t.Fatalf("status does not say that the store serves only reads, and %q:\n%s", finding, out)
	}
	s.load.Verify(s.c)
	list := s3test.Request{Method: http.MethodGet, Path: "/big"}
	names, err := send(t.Context(), s.c, list)
	must(t, err)
	expect(t, string(names), "<Key>parts</Key>")
	got, err := send(t.Context(), s.c, s3test.Request{Method: http.MethodGet, Path: "/big/parts"})
	must(t, err)
	if !bytes.Equal(got, s.large) || s.Run("get", "big/parts", "-", "--use-key", "reader.key") != string(s.large) {
		t.Error("the large object has other bytes than were written")
	}
	_, err = send(t.Context(), s.revoked, list)
	expect(t, fmt.Sprint(err), ": 403 ")
	for _, size := range []int{10, 300_000} {
		_, err = send(t.Context(), s.c, s3test.Request{Method: http.MethodPut, Path: "/big/new", Body: randomBytes(size)})
		expect(t, fmt.Sprint(err), ": 503 ", "serves only reads", cause)
	}
}

func (s *filledStore) awaitWrites() {
	s.t.Helper()
	wait.Until(s.t, "writes work again", func() bool {
		_, err := send(s.t.Context(), s.c, s3test.Request{Method: http.MethodPut, Path: "/big/new", Body: randomBytes(300_000)})
		return err == nil
	})
	s.load.Verify(s.c)
}

func TestEitherOfTwoDisksServesReads(t *testing.T) {
	bays := newBays(t, 2)
	t.Parallel()
	line := []string{bays[0].dir, bays[1].dir}
	s := fillStore(NewMachine(t, ashlar, nil), line)
	bays[0].pull()
	s.expectOnlyReads(bays[0].dir+") is missing", "has failed or is missing")
	bays[0].putBack()
	s.awaitWrites()

	s.Kill()
	bays[1].pull()
	s.Start(line...)
	s.expectOnlyReads(bays[1].dir+") is missing", "has failed or is missing")
	bays[1].putBack()
	s.awaitWrites()
}

func TestAnOlderCopyOfADiskServesNoReads(t *testing.T) {
	needMachines(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("a", "b")
	m.Stop()
	must(t, exec.Command("cp", "-a", filepath.Join(m.Dir, "a"), filepath.Join(m.Dir, "old")).Run())
	m.Start("a", "b")
	m.Run("bucket", "create", "later")
	m.Stop()
	m.Launch("old")
	wait.Until(t, "the server says why it refuses reads", func() bool { return strings.Contains(m.Log(), "this machine has seen entry") })
	if out, err := m.Try("status"); err == nil || m.Output() != "" {
		t.Errorf("the older copy serves: %s", out)
	}

	expect(t, awaitRefusal(m, "--accept-loss", "disk", "forget", "b"), "older copy")
	giveUp := []string{"old", "--lost", m.DiskID("b")}
	m.Kill()
	expect(t, m.Refused(giveUp...), "needs --accept-loss", "older copy")
	m.Start(append(giveUp, "--accept-loss")...)
}

func TestASingleReadOnlyDiskServesReads(t *testing.T) {
	needMachines(t)
	t.Parallel()
	device, dir := newLoopDevice(t, "2G"), t.TempDir()
	storetest.RunOrSkip(t, "mkfs.ext4", "-q", device)
	storetest.RunOrSkip(t, "mount", "-o", "errors=remount-ro", device, dir)
	t.Cleanup(func() { storetest.Unmount(t, dir) })
	m := NewMachine(t, ashlar, nil)
	line := []string{dir, "--root-key-file", newRootKey(m)}
	s := fillStore(m, line)
	must(t, os.WriteFile("/sys/fs/ext4/"+filepath.Base(device)+"/trigger_fs_error", []byte("test"), 0))
	s.expectOnlyReads(dir+") is read-only", "is read-only")

	// The new mount lacks all that was not synced: the end of the table, and the files of small blocks.
	s.Kill()
	must(t, exec.Command("umount", dir).Run())
	must(t, exec.Command("mount", "-o", "ro", device, dir).Run())
	s.Start(line...)
	s.expectOnlyReads(dir+") is read-only", "is read-only")
	must(t, exec.Command("mount", "-o", "remount,rw", dir).Run())
	s.awaitWrites()
}
