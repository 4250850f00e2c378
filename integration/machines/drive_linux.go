package machines

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// fuseTimeout bounds the wait for the mount of a drive's image.
	fuseTimeout = time.Minute
	// The ioctl EXT4_IOC_SHUTDOWN, which XFS has too, and its argument that writes nothing more.
	ext4Shutdown, withoutFlush = 0x8004587d, 2
)

// Drive is a disk that can fail as real ones do: ext4 on a loop device, whose image a FUSE process serves from memory.
// That process ends with the test, so that a hung drive never outlives it. A frozen file system would.
type Drive struct {
	// Dir is the mount point.
	Dir string
	// Volume is where a container sees Dir, or empty.
	Volume string

	// memory and device are nil for a drive of BindDrive.
	memory *Disk
	device *os.File
	// fuse is nil if the drive cannot hang.
	fuse  *exec.Cmd
	isXFS bool
	// isPool means btrfs.
	isPool bool
}

// MissingDrives returns why NewDrive fails on this system, or nil.
func MissingDrives() error {
	_, noMergerfs := exec.LookPath("mergerfs")
	_, noMkfs := exec.LookPath("mkfs.ext4")
	_, noFUSE := os.Stat("/dev/fuse")
	_, noLoop := os.Stat("/dev/loop-control")
	return errors.Join(errMissing, noMergerfs, noMkfs, noFUSE, noLoop)
}

// NewDrive creates dir and mounts an empty drive there. Only what is written takes memory.
func NewDrive(dir string, size int64) (*Drive, error) { return newDrive(&Drive{Dir: dir}, size, true) }

// NewQuickDrive is NewDrive without FUSE. The drive takes less CPU, but cannot hang.
func NewQuickDrive(dir string, size int64) (*Drive, error) {
	return newDrive(&Drive{Dir: dir}, size, false)
}

// NewXFSDrive is NewQuickDrive with XFS, which cannot TurnReadOnly.
func NewXFSDrive(dir string, size int64) (*Drive, error) {
	return newDrive(&Drive{Dir: dir, isXFS: true}, size, false)
}

// NewPool is NewQuickDrive with btrfs, whose subvolumes share their space as the data sets of a ZFS pool do. It cannot fail.
func NewPool(dir string, size int64) (*Drive, error) {
	return newDrive(&Drive{Dir: dir, isPool: true}, size, false)
}

// AddSubvolume shows a new subvolume of a pool at dir.
func (d *Drive) AddSubvolume(dir string) (*Drive, error) {
	subvolume := filepath.Join(d.Dir, filepath.Base(dir))
	if err := runCommand("btrfs -q subvolume create " + subvolume); err != nil {
		return nil, err
	}
	return BindDrive(dir, subvolume)
}

// BindDrive creates dir and shows there the file system that is mounted at source. The drive cannot fail.
func BindDrive(dir, source string) (*Drive, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return &Drive{Dir: dir}, os.NewSyscallError("bind mount of "+source, unix.Mount(source, dir, "", unix.MS_BIND, ""))
}

func newDrive(d *Drive, size int64, canHang bool) (*Drive, error) {
	memory, err := NewDisk(d.Dir+".device", 2*size)
	if err != nil {
		return nil, err
	}
	d.memory = memory
	if err := d.format(size, canHang); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Drive) format(size int64, canHang bool) error {
	stored, served := filepath.Join(d.memory.Dir, "stored"), filepath.Join(d.memory.Dir, "served")
	mkfs := fmt.Sprintf("mkfs.ext4 -q -m 0 -b 4096 -E lazy_itable_init=1,lazy_journal_init=1 %s/image %dk", stored, size>>10)
	if d.isXFS {
		mkfs = fmt.Sprintf("mkfs.xfs -q -d file,size=%d,name=%s/image", size, stored)
	}
	err := errors.Join(os.MkdirAll(d.Dir, 0o700), os.Mkdir(stored, 0o700), os.Mkdir(served, 0o700))
	if d.isPool {
		mkfs = "mkfs.btrfs -q -m single " + stored + "/image"
		err = errors.Join(err, runCommand(fmt.Sprintf("truncate -s %d %s/image", size, stored)))
	}
	err = errors.Join(err, runCommand(mkfs))
	if err != nil {
		return err
	}
	if canHang {
		if err := d.serve(stored, served); err != nil {
			return err
		}
		stored = served
	}
	if d.device, err = attachLoop(filepath.Join(stored, "image")); err != nil {
		return err
	}
	return d.Mount()
}

func (d *Drive) serve(stored, served string) (err error) {
	// Each `mount -o loop` on this system stats the images of all loop devices. Without cached attributes, it waits for a hung one.
	// The default fsname is the path, in which a comma would begin another option.
	const options = "fsname=drive,threads=1,minfreespace=0,cache.files=off,cache.attr=86400,cache.entry=86400,xattr=nosys"
	fuse := exec.Command("mergerfs", "-f", "-o", options, stored, served)
	fuse.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := fuse.Start(); err != nil {
		return err
	}
	d.fuse = fuse
	ctx, cancel := context.WithTimeout(context.Background(), fuseTimeout)
	defer cancel()
	for sleep.For(ctx, 20*time.Millisecond) {
		if _, err = os.Stat(filepath.Join(served, "image")); err == nil {
			return nil
		}
	}
	return fmt.Errorf("mergerfs has not mounted %s: %w", served, err)
}

// Mount mounts the drive at Dir.
func (d *Drive) Mount() error {
	if d.isPool {
		return runCommand("mount -t btrfs -o noatime " + d.device.Name() + " " + d.Dir)
	}
	if d.isXFS {
		return runCommand("mount -t xfs -o noatime " + d.device.Name() + " " + d.Dir)
	}
	return runCommand("mount -t ext4 -o noatime,noinit_itable,errors=remount-ro " + d.device.Name() + " " + d.Dir)
}

// Unmount fails while a process has a file of the drive open.
func (d *Drive) Unmount() error { return runCommand("umount " + d.Dir) }

// Hang makes each request to the device wait until Resume. What the kernel has cached can still be read.
func (d *Drive) Hang() error {
	if d.fuse == nil {
		return errors.New("a quick drive cannot hang")
	}
	return d.fuse.Process.Signal(syscall.SIGSTOP)
}

// Resume ends Hang.
func (d *Drive) Resume() error {
	if d.fuse == nil {
		return nil
	}
	return d.fuse.Process.Signal(syscall.SIGCONT)
}

// TurnReadOnly reports an error to ext4, which then refuses writes, also to open files, until it is mounted again.
func (d *Drive) TurnReadOnly() error {
	var s unix.Stat_t
	if err := unix.Stat(d.Dir, &s); err != nil {
		return err
	}
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)))
	if err = errors.Join(err, d.checkMounted()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("/sys/fs/ext4", filepath.Base(link), "trigger_fs_error"), []byte("a test"), 0)
}

// Die makes reads and writes fail until the drive is mounted again. What was not synced is lost.
func (d *Drive) Die() error {
	if err := d.checkMounted(); err != nil {
		return err
	}
	root, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return unix.IoctlSetPointerInt(int(root.Fd()), ext4Shutdown, withoutFlush)
}

// checkMounted keeps a fault away from the file system below the mount point.
func (d *Drive) checkMounted() error {
	var own, parent unix.Stat_t
	err := errors.Join(unix.Stat(d.Dir, &own), unix.Stat(filepath.Dir(d.Dir), &parent))
	if err == nil && own.Dev == parent.Dev {
		return fmt.Errorf("%s is not mounted", d.Dir)
	}
	return err
}

// filler is hidden, because a server refuses a disk with the visible files of other programs.
func (d *Drive) filler() string { return filepath.Join(d.Dir, ".filler") }

// Fill takes the free space, except for so many bytes.
func (d *Drive) Fill(except int64) error {
	var s unix.Statfs_t
	if err := errors.Join(d.checkMounted(), unix.Statfs(d.Dir, &s)); err != nil {
		return err
	}
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	// If the space does not suffice, ext4 still allocates all that there is.
	err = unix.Fallocate(int(f.Fd()), 0, 0, int64(s.Bavail)*int64(s.Bsize)-except)
	if errors.Is(err, unix.ENOSPC) {
		return nil
	}
	return err
}

// Free ends Fill.
func (d *Drive) Free() error { return os.Remove(d.filler()) }

// DropCaches takes the drive's files and folders out of the kernel's caches, also the pages that process pid has mapped.
func (d *Drive) DropCaches(pid int) error {
	if err := d.checkMounted(); err != nil {
		return err
	}
	if err := errors.Join(runCommand("sync -f "+d.Dir), d.pageOut(pid)); err != nil {
		return err
	}
	// The files of a running server come and go, so errors are expected.
	_ = filepath.WalkDir(d.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if f, err := os.Open(path); err == nil {
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
			_ = f.Close()
		}
		return nil
	})
	device, err := exec.Command("findmnt", "-n", "-o", "SOURCE", "--mountpoint", d.Dir).Output()
	if err != nil {
		return err
	}
	// A remount drops the cached names. The mapped pages go once more, because the server has used some meanwhile.
	return errors.Join(runCommand("mount -o remount "+d.Dir), runCommand("blockdev --flushbufs "+string(device)), d.pageOut(pid))
}

func (d *Drive) pageOut(pid int) error {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	for line := range strings.Lines(string(maps)) {
		if !strings.Contains(line, d.Folder()+"/") {
			continue
		}
		var low, high uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &low, &high); err != nil {
			return err
		}
		area := [2]uintptr{low, high - low}
		_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&area)), 1, unix.MADV_PAGEOUT, 0, 0)
		if errno != 0 && errno != unix.ENOMEM { // ENOMEM: it has been unmapped meanwhile
			return fmt.Errorf("process_madvise: %w", errno)
		}
	}
	return nil
}

// Replace pulls the drive out, even if it is in use, and mounts an empty one in its place.
func (d *Drive) Replace(size int64) error {
	_ = errors.Join(d.Resume(), d.Die()) // it may be dead or unmounted
	if err := d.Close(); err != nil {
		return err
	}
	empty, err := newDrive(&Drive{Dir: d.Dir, isXFS: d.isXFS}, size, d.fuse != nil)
	if err == nil {
		empty.Volume = d.Volume
		*d = *empty
	}
	return err
}

// Close discards the drive. No process may use it.
func (d *Drive) Close() error {
	if d.memory == nil {
		return unix.Unmount(d.Dir, unix.MNT_DETACH)
	}
	if d.device != nil {
		_ = d.Resume()
		_ = unix.Unmount(d.Dir, unix.MNT_DETACH) // it need not be mounted
		_ = d.device.Close()
	}
	if d.fuse != nil {
		_ = d.fuse.Process.Kill()
		_ = d.fuse.Wait()
	}
	return unix.Unmount(d.memory.Dir, unix.MNT_DETACH)
}
