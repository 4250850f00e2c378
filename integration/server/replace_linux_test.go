//go:build scenarios

package server

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

const driveSize = 2 << 30

func newDrive(t *testing.T) *machines.Drive {
	t.Helper()
	needMachines(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	d, err := machines.NewDrive(filepath.Join(t.TempDir(), "bay"), driveSize)
	must(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d
}

// awaitWholeCluster waits until n disks have all blocks and a vote, and nothing is left of others.
func awaitWholeCluster(m *Machine, n int) {
	m.t.Helper()
	awaitStatus(m, "the replacement has its copies and its vote", func(s status) bool {
		return s.hasCopies(n) && s.voters() == n && len(s.Metaservers) == n && len(s.Blockservers) == n
	})
	m.AwaitSuccess("doctor")
}

func TestOneOfTwoEncryptedDisksDiesAndIsReplaced(t *testing.T) {
	drive := newDrive(t)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	line := []string{drive.Dir, "b", "--root-key-file", newRootKey(m)}
	first := m.Start(line...)
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Start(c)
	load.AwaitMore(10)
	awaitRefusal(m, "is no disk of this machine", "disk", "forget", "c")

	must(t, drive.Die())
	expect(t, m.AwaitSuccess("disk", "forget", drive.Dir), "damages no object", "quorum again", "can be unmounted")
	wait.Until(t, "the disk can be unmounted", func() bool { return drive.Unmount() == nil })
	load.AwaitMore(10)
	m.Run("disk", "forget", drive.Dir)
	bay{t: t, dir: drive.Dir}.expectUntouched()
	must(t, drive.Replace(driveSize))
	awaitTwoCopies(m)
	awaitRefusal(m, "works", "disk", "forget", drive.Dir, "--accept-loss")
	load.Verify(c)

	// The new disk alone has everything. A container forgets its configuration folder, so it cannot even serve reads.
	m.Kill()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "b")))
	must(t, os.RemoveAll(filepath.Join(m.Dir, "home")))
	m.Launch(line...)
	expect(t, m.AwaitSuccess("disk", "forget", "b"), "create that folder")
	expectAbsent(m, "b")
	emptyFolder(t, filepath.Join(m.Dir, "b"))
	m.Await()
	load.AwaitMore(10)
	load.Verify(c)
	awaitTwoCopies(m)
}

// This test is not parallel, because a loop device that hangs stalls the mounting of others.
func TestOneOfTwoDisksHangsAndIsReplaced(t *testing.T) {
	tier.Need(t, tier.Release)
	drive := newDrive(t)
	m := NewMachine(t, ashlar, nil)
	t.Cleanup(func() { _ = drive.Resume() })
	first := m.Start(drive.Dir, "b")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Start(c)
	load.AwaitMore(10)
	must(t, drive.Hang())
	expect(t, m.AwaitSuccess("disk", "forget", drive.Dir), "umount -l")
	load.AwaitMore(10)

	// The old disk still hangs when the new one takes its place.
	must(t, syscall.Unmount(drive.Dir, syscall.MNT_DETACH))
	_, err := machines.NewDisk(drive.Dir, driveSize)
	must(t, err)
	awaitStatus(m, "the new disk has all blocks", func(s status) bool { return s.hasCopies(2) })
	must(t, drive.Resume())
	load.AwaitMore(10)
	load.Verify(c)
	awaitTwoCopies(m)
}

func TestARunningClusterLosesADiskAndThenTwoMachines(t *testing.T) {
	b := newBays(t, 1)[0]
	t.Parallel()
	one, two, three := NewMachine(t, ashlar, nil), NewMachine(t, ashlar, nil), NewMachine(t, ashlar, nil)
	first := one.Start("disk", "--zone", "one")
	two.Start(append(one.JoinWords(), "disk", "--zone", "two", "--lost", "0123abcd")...)
	c := three.S3(three.Start(append(one.JoinWords(), b.dir, "--zone", "three")...), first.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)
	awaitWholeCluster(one, 3)
	awaitRefusal(one, "responds", "node", "remove", "--machine", "two", "--accept-loss")
	awaitRefusal(one, "responds", "disk", "forget", "--node", "3", "--accept-loss")

	// The only disk of a machine is replaced from another machine.
	b.pull()
	one.AwaitSuccess("disk", "forget", "--node", "3")
	b.insertNew()
	awaitWholeCluster(three, 3)
	load.Write(c, 4)
	awaitWholeCluster(three, 3)
	one.Run("bucket", "create", "later") // the last change may be lost

	one.Kill()
	two.Kill()
	awaitRefusal(three, "there is no machine", "node", "remove", "--machine", "one,too", "--accept-loss")
	awaitRefusal(three, "name all that are lost", "node", "remove", "--machine", "one", "--accept-loss")
	awaitRefusal(three, "last changes may be lost", "node", "remove", "--machine", "one,two")
	var result struct {
		Nodes    []int
		NewGroup bool `json:"new_group"`
	}
	must(t, json.Unmarshal([]byte(three.Run("node", "remove", "--machine", "one,two", "--accept-loss", "-o", "json")), &result))
	if !result.NewGroup || !slices.Equal(result.Nodes, []int{1, 2}) {
		t.Errorf("the result is %+v", result)
	}
	load.Write(c, 4)
	load.Verify(c)
}

func TestADrainedDiskIsReleasedWithItsNode(t *testing.T) {
	bays := newBays(t, 2)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start(bays[0].dir, "--backup-every", "0")
	m.Stop()
	m.Start(bays[0].dir, bays[1].dir, "--backup-every", "0")
	awaitTwoCopies(m)
	m.Run("node", "drain", "1", "--wait")
	m.AwaitSuccess("node", "remove", "1")
	wait.Until(t, "the disk can be unmounted", func() bool { return syscall.Unmount(bays[0].dir, 0) == nil })
	bays[0].insertNew()
	awaitTwoCopies(m)
}

func TestOneOfTwoVotersIsKeptWhileItMayHaveTheLastCopy(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, other := newStoreBed(t, "a b --zone=one"), NewMachine(t, ashlar, nil)
	b.Run("cluster", "set", "--copies", "2")
	other.Start(append(b.JoinWords(), "a", "--zone=two")...)
	awaitStatus(b.Machine, "the other machine takes copies", func(s status) bool {
		return len(s.Blockservers) == 3 && s.Blockservers[2].State == "up" && s.voters() == 2
	})
	b.Run("bucket", "create", "spread", "--block-size", "128KiB")
	b.shell("head -c 8000000 /dev/urandom >large")
	b.Run("put", "large", "spread/large")
	other.Kill()
	b.Kill()
	b.shell("mv b away")
	b.Launch(b.line...)
	awaitRefusal(b.Machine, "If they are lost too", "disk", "forget", "b")

	other.Launch("a", "--zone=two")
	expect(t, b.AwaitSuccess("disk", "forget", "b"), "damages no object", "quorum again")
	b.AwaitSuccess("get", "spread/large", "back")
	b.shell("cmp large back")
}

func TestTheFolderOfARemovedDiskIsNotMadeAgain(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	old := filepath.Join(t.TempDir(), "old")
	m.Start(old, "--backup-every", "0")
	m.Stop()
	m.Start(old, "new", "--backup-every", "0")
	awaitTwoCopies(m)
	m.Run("node", "drain", "1", "--wait")
	m.AwaitSuccess("node", "remove", "1")
	if err := os.Rename(old, old+".away"); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the server has noticed the missing folder", func() bool { return strings.Contains(m.Log(), "was removed from the cluster") })
	m.Stop()
	m.Start(old, "new", "--backup-every", "0")
	if _, err := os.Stat(old); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the folder was made again: %v", err)
	}
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}
	awaitTwoCopies(m)
}
