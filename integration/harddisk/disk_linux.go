package harddisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// capacity is the size of a disk. Only what is written takes memory.
const capacity = 1 << 40

// Disk is a mounted, emulated hard disk. By default it only counts requests, and is as fast as memory.
type Disk struct {
	// Dir is the mount point. Only other processes should use it: the test process is the FUSE server, and could not
	// exit while blocked on its own disk.
	Dir string

	t     *testing.T
	image string
	// running ends with the test, so that no delay holds up the cleanup.
	running context.Context

	mu       sync.Mutex
	model    model
	slowness int
	delay    time.Duration
}

// New mounts an empty disk until the test ends. It skips the test if this machine cannot do that.
func New(t *testing.T) *Disk {
	t.Helper()
	tier.Need(t, tier.Full)
	if err := machines.Missing(); err != nil {
		t.Skipf("an emulated disk needs a mount namespace: %v", err)
	}
	if _, err := exec.LookPath("mkfs.xfs"); err != nil {
		t.Skipf("an emulated disk needs xfsprogs: %v", err)
	}
	dir := t.TempDir()
	d := &Disk{Dir: filepath.Join(dir, "disk"), t: t, image: filepath.Join(dir, "image"), running: t.Context()}
	d.must(errors.Join(os.Mkdir(d.Dir, 0o700), os.WriteFile(d.image, nil, 0o600)))
	d.holdNamespace()
	d.mountImage()
	d.must(run("mkfs.xfs", "-q", "-l", "size=64m", d.image))
	if err := d.mount(); err != nil {
		t.Skipf("an emulated disk needs a loop device and XFS: %v", err)
	}
	t.Cleanup(func() { d.must(run("umount", d.Dir)) })
	return d
}

// holdNamespace starts a process that always exits just after the test process. The last process of the mount namespace
// unmounts the disks. If that were the test process, it would deadlock waiting for its own FUSE responses.
func (d *Disk) holdNamespace() {
	holder := exec.Command("cat")
	holder.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	pipe, err := holder.StdinPipe()
	d.must(err)
	d.must(holder.Start())
	d.t.Cleanup(func() { d.must(errors.Join(pipe.Close(), holder.Wait())) })
}

func (d *Disk) mountImage() {
	content, err := unix.MemfdCreate("harddisk", unix.MFD_CLOEXEC)
	d.must(err)
	d.t.Cleanup(func() { d.must(unix.Close(content)) })
	d.must(unix.Ftruncate(content, capacity))
	device, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err == nil {
		d.t.Cleanup(func() { d.must(unix.Close(device)) })
		err = unix.Mount("harddisk", d.image, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other", device, unix.S_IFREG))
	}
	if err != nil {
		d.t.Skipf("an emulated disk needs FUSE: %v", err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { d.serve(device, content) })
	d.t.Cleanup(func() {
		d.must(unix.Unmount(d.image, unix.MNT_FORCE|unix.MNT_DETACH))
		serving.Wait()
	})
}

// mount uses a loop device that the kernel frees with the unmount.
func (d *Disk) mount() error { return run("mount", "-t", "xfs", "-o", "loop,noatime", d.image, d.Dir) }

// Remount drops all caches of the file system, to emulate a full disk that does not fit into them. No server may use
// the disk.
func (d *Disk) Remount() {
	d.t.Helper()
	d.must(run("umount", d.Dir))
	d.must(d.mount())
}

// DropContent takes the content of all files out of the page cache. Folders and inodes stay, and servers may run.
func (d *Disk) DropContent() {
	d.t.Helper()
	d.must(run("sync", "-f", d.Dir))
	// Files of a running server come and go, so errors are expected.
	_ = run("find", d.Dir, "-type", "f", "-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";")
}

// Counts returns what the disk has done so far.
func (d *Disk) Counts() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.model.Counts
}

// SetSlowness makes each request take factor times as long as on a hard disk. With 0, the disk only counts.
func (d *Disk) SetSlowness(factor int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slowness = factor
}

// SetDelay adds a delay to each read, write and flush. The disk serves one at a time.
func (d *Disk) SetDelay(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay = delay
}

// charge counts a request, and waits for its emulated latency.
func (d *Disk) charge(request func(*model)) {
	d.mu.Lock()
	before := d.model.Busy
	request(&d.model)
	pause := d.delay + time.Duration(d.slowness)*(d.model.Busy-before)
	d.mu.Unlock()
	if pause > 0 {
		sleep.For(d.running, pause)
	}
}

func (d *Disk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func run(line ...string) error {
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w: %s", line, err, out)
	}
	return nil
}
