//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

// bay is a place for a mounted disk.
type bay struct {
	t         *testing.T
	dir, away string
}

// newBays returns folders in which empty disks are mounted. Call it before NewMachine, so that the
// disks outlive the servers.
func newBays(t *testing.T, n int) (all []bay) {
	t.Helper()
	needMachines(t)
	for range n {
		b := bay{t: t, dir: t.TempDir(), away: t.TempDir()}
		t.Cleanup(func() { _ = exec.Command("umount", "--lazy", b.dir, b.away).Run() })
		b.insertNew()
		all = append(all, b)
	}
	return all
}

func (b bay) insertNew() {
	b.t.Helper()
	_, err := machines.NewDisk(b.dir, 1<<30)
	must(b.t, err)
}

// pull takes the disk away, also from a server that runs, and putBack returns it.
func (b bay) pull()    { must(b.t, exec.Command("mount", "--move", b.dir, b.away).Run()) }
func (b bay) putBack() { must(b.t, exec.Command("mount", "--move", b.away, b.dir).Run()) }

func (b bay) expectUntouched() {
	b.t.Helper()
	if files, err := os.ReadDir(b.dir); err != nil || len(files) > 0 {
		b.t.Fatalf("without its disk, %s has %v, %v", b.dir, files, err)
	}
}

func TestEachOfTwoDisksIsLostInTurn(t *testing.T) {
	bays := newBays(t, 2)
	t.Parallel()
	a, b := bays[0], bays[1]
	m := NewMachine(t, ashlar, nil)
	first := m.Start(a.dir, b.dir)
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Start(c)
	load.AwaitMore(20)

	// The first disk dies under load, and there is no other yet.
	lost := m.DiskID(a.dir)
	a.pull()
	awaitForgetAdvice(m, a.dir)
	m.Stop()
	m.Start(a.dir, b.dir, "--lost", lost)
	load.AwaitMore(20)
	load.Verify(c)
	a.expectUntouched()
	awaitStatus(m, "one disk is all", func(s status) bool { return s.Redundancy == 1 && len(s.Metaservers) == 1 && len(s.Paused) == 0 })
	m.Stop()

	// It comes back, out of date: alone, and beside the other.
	a.putBack()
	expect(t, m.Refused(a.dir), "was given up")
	if s := m.Start(a.dir, b.dir); !slices.Equal(s.Disks, []string{b.dir}) {
		t.Errorf("the disks are %v", s.Disks)
	}
	load.Verify(c)
	m.Stop()

	a.pull()
	a.insertNew()
	m.Start(a.dir, b.dir)
	awaitTwoCopies(m)
	load.AwaitMore(20)

	// The second disk dies with the machine, and is replaced at once.
	m.Kill()
	lost = m.DiskID(b.dir)
	b.pull()
	b.insertNew()
	m.Start(a.dir, b.dir)
	load.Verify(c)
	wait.Until(t, "the log says that nothing is lost", func() bool { return strings.Contains(m.Log(), "all that was acknowledged") })
	m.Stop()
	if s := m.Start(a.dir, b.dir, "--lost", lost); s.Cluster != first.Cluster || len(s.Disks) != 2 {
		t.Errorf("after the replacement: %+v", s)
	}
	load.AwaitMore(20)
	load.Verify(c)
	awaitTwoCopies(m)
}

// TestALostDiskOfAStoreWithLocks: writes go on only with a lower quorum, which object lock forbids an operator.
func TestALostDiskOfAStoreWithLocks(t *testing.T) {
	bays := newBays(t, 2)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start(bays[0].dir, bays[1].dir)
	awaitTwoCopies(m)
	m.Run("bucket", "create", "vault", "--lock")
	if out, err := m.Try("cluster", "set", "--quorum", "1"); err == nil {
		t.Errorf("an operator has lowered the quorum: %s", out)
	}
	bays[0].pull()
	m.AwaitSuccess("disk", "forget", bays[0].dir)
	awaitStatus(m, "one disk is all", func(s status) bool { return s.Redundancy == 1 && len(s.Paused) == 0 })
	expect(t, m.Run("audit", "--kind", "last-resort"), "begun")
	rows := m.Run("audit", "--kind", "last-resort", "-o", "json")
	if requests := regexp.MustCompile(`"request": ?"[^"]+"`).FindAllString(rows, -1); len(requests) != 2 || requests[0] != requests[1] {
		t.Errorf("break-glass mode has not begun and ended in one request: %s", rows)
	}
}

// emptyFolder puts an empty folder in the place of a disk's.
func emptyFolder(t *testing.T, dir string) {
	t.Helper()
	must(t, os.RemoveAll(dir))
	must(t, os.Mkdir(dir, 0o700))
}

func awaitForgetAdvice(m *Machine, dir string) {
	m.t.Helper()
	wait.Until(m.t, "the log says how to give up "+dir, func() bool { return strings.Contains(m.Log(), "disk forget "+dir) })
}

// awaitTwoCopies waits until two disks have all blocks and the metadata, and garbage collection runs.
func awaitTwoCopies(m *Machine) {
	m.t.Helper()
	awaitStatus(m, "two disks have all", func(s status) bool {
		return s.hasCopies(2) && s.voters() == 2 && len(s.Paused) == 0
	})
}

func TestOneOfThreeDisksNeedsNoCommand(t *testing.T) {
	bays := newBays(t, 3)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	line := []string{bays[0].dir, bays[1].dir, bays[2].dir}
	first := m.Start(line...)
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Start(c)
	load.AwaitMore(10)

	bays[0].pull()
	awaitForgetAdvice(m, bays[0].dir)
	load.AwaitMore(10)
	bays[0].expectUntouched()
	bays[0].putBack()
	awaitStatus(m, "the disk is in use again", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })

	m.Kill()
	bays[1].pull()
	m.Start(line...)
	load.AwaitMore(10)
	load.Verify(c)
	awaitForgetAdvice(m, bays[1].dir)
	bays[1].expectUntouched()
	bays[1].putBack()
	awaitStatus(m, "the late disk is in use", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	bays[1].pull()
	bays[1].insertNew()
	m.AwaitSuccess("disk", "forget", bays[1].dir)
	awaitStatus(m, "the disk is replaced", func(s status) bool { return len(s.Metaservers) == 3 && s.voters() == 3 && s.hasCopies(3) })
	load.Verify(c)
}

func TestUnmountedDisksAreNoNewStore(t *testing.T) {
	b := newBays(t, 1)[0]
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	dir := filepath.Join(b.dir, "ashlar")
	first := m.Start(dir, "--format")
	b.pull()
	wait.Until(t, "the server ends without its only disk", func() bool { return !m.IsRunning() })
	expect(t, m.Refused(dir, "--format"), "nothing is mounted at "+b.dir)
	b.expectUntouched()
	b.putBack()
	if s := m.Start(dir, "--format"); s.Cluster != first.Cluster {
		t.Errorf("after %+v: %+v", first, s)
	}
}

func TestAServerStartsOnAFullDisk(t *testing.T) {
	needMachines(t)
	t.Parallel()
	disk, err := machines.NewDisk(t.TempDir(), 400<<20)
	must(t, err)
	t.Cleanup(func() { _ = disk.Discard() })
	m := NewMachine(t, ashlar, nil)
	first := m.Start(disk.Dir)
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)
	m.Stop()
	must(t, disk.Fill())
	m.Start(disk.Dir)
	load.Verify(c)
}
