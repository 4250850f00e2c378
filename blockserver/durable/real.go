package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/syncfs"
)

const (
	fileMode = 0o600
	dirMode  = 0o700
)

// real is the file system below one folder. It finds names with os.Root, or with openat2 if
// the system has that, so that no name can lead out of the folder.
type real struct {
	root *os.Root
	// dir is the root folder, opened as a directory.
	dir  *os.File
	path string
	// fileSystem is looked up once, because that reads the mount table.
	fileSystem func() uint64
}

// OpenReal returns the real file system below dir, which must exist.
func OpenReal(dir string) (FS, error) {
	if err := durablefile.CheckServerSystem(); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	d, err := root.Open(".")
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return &real{root: root, dir: d, path: dir, fileSystem: sync.OnceValue(func() uint64 { return device.FileSystemOf(dir) })}, nil
}

func (r *real) Create(name string) (File, error) {
	return r.openFile("create", name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

func (r *real) Open(name string) (File, error) {
	return r.openFile("open", name, os.O_RDONLY)
}

func (r *real) OpenUpdate(name string) (File, error) {
	return r.openFile("open", name, os.O_RDWR)
}

func (r *real) openFile(verb, name string, flag int) (File, error) {
	if err := checkName(verb, name); err != nil {
		return nil, err
	}
	f, err := r.openBeneath(name, flag)
	if err != nil {
		return nil, err
	}
	return realFile{f}, nil
}

func (r *real) ReadPastCache(name string, limit int64, buf []byte) ([]byte, error) {
	if err := checkName("open", name); err != nil {
		return nil, err
	}
	return r.readPastCache(name, limit, buf)
}

// readWhole opens a file of at most limit bytes with flag, and returns the result of read.
func (r *real) readWhole(name string, flag int, limit int64, buf []byte, read func(f *os.File, size int, buf []byte) ([]byte, error)) ([]byte, error) {
	f, err := r.openBeneath(name, flag)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EFBIG}
	}
	return read(f, int(info.Size()), buf)
}

func (r *real) Mkdir(name string) error {
	if err := checkName("mkdir", name); err != nil {
		return err
	}
	return r.mkdirBeneath(name)
}

func (r *real) Rename(oldName, newName string) error {
	if err := errors.Join(checkName("rename", oldName), checkName("rename", newName)); err != nil {
		return err
	}
	return r.renameBeneath(oldName, newName)
}

func (r *real) Remove(name string) error {
	if err := checkName("remove", name); err != nil {
		return err
	}
	return r.removeBeneath(name)
}

func (r *real) ReadDir(name string) ([]Entry, error) {
	d, err := r.openDir(name)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	entries, err := r.readEntries(d, name)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries, nil
}

func (r *real) Stat(name string) (Entry, error) {
	if err := checkName("stat", name); err != nil {
		return Entry{}, err
	}
	info, err := r.root.Lstat(name)
	if err != nil {
		return Entry{}, err
	}
	return Entry{Name: path.Base(name), Size: info.Size(), Type: info.Mode().Type()}, nil
}

func (r *real) SyncDir(name string) error {
	d, err := r.openDir(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (r *real) SyncAll() error {
	return syncFileSystem(r.dir)
}

func (r *real) SyncAllTells() bool { return syncfs.IsReliable(r.dir) }

func (r *real) Space() (Space, error) {
	space, err := spaceOf(r.dir)
	space.FileSystem = r.fileSystem()
	return space, err
}

func (r *real) Lock(name string) (io.Closer, error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	f, err := r.openBeneath(name, os.O_RDWR|os.O_CREATE)
	if IsReadOnly(err) {
		if existing, failed := r.openBeneath(name, os.O_RDONLY); failed == nil {
			f, err = existing, nil
		}
	}
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s is in use by another process: %w", path.Join(r.path, name), err), f.Close())
	}
	return f, nil
}

func (r *real) Close() error { return errors.Join(r.dir.Close(), r.root.Close()) }

// openDir opens a directory. "." is the root itself.
func (r *real) openDir(name string) (*os.File, error) {
	if name != "." {
		if err := checkName("opendir", name); err != nil {
			return nil, err
		}
	}
	return r.openDirBeneath(name)
}

// realFile adds the methods of File that os.File lacks.
type realFile struct{ *os.File }

// SystemFile returns the operating system's file behind f, or nil if f is not of the real file system.
func SystemFile(f File) *os.File {
	own, _ := f.(realFile)
	return own.File
}

func (f realFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f realFile) Datasync() error { return datasync(f.File) }

func (f realFile) Allocate(size int64) error { return allocate(f.File, size) }

func (f realFile) BeginWriting() { beginWriting(f.File) }

func (f realFile) ForgetCache(from int64) { forgetCache(f.File, from) }

// checkName refuses names that FS does not allow, before they reach the system.
func checkName(verb, name string) error {
	if name == "." || !fs.ValidPath(name) || strings.ContainsAny(name, "\\\x00") {
		return &fs.PathError{Op: verb, Path: name, Err: fs.ErrInvalid}
	}
	return nil
}

// MakeRoot durably creates a folder for OpenReal, and all missing folders above it. It also syncs the directory entry
// of an existing folder, because an earlier run may have created that folder and crashed before the sync.
func MakeRoot(dir string) error { return makeRoot(filepath.Clean(dir), durablefile.SyncDir) }

func makeRoot(dir string, sync func(string) error) error {
	parent := filepath.Dir(dir)
	info, err := os.Stat(dir)
	switch {
	case err == nil && !info.IsDir():
		return &fs.PathError{Op: "mkdir", Path: dir, Err: fs.ErrExist}
	case err == nil:
		if err := sync(parent); err != nil && !isSyncRefused(err) {
			return err
		}
		return nil
	case !IsAbsent(err):
		return err
	}
	if err := makeRoot(parent, sync); err != nil {
		return err
	}
	if err := os.Mkdir(dir, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return sync(parent)
}

// isSyncRefused reports whether a parent folder could not be synced because this process may not read or change it. In
// that case no earlier run of the server can have created an entry in it that needs a sync.
func isSyncRefused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || IsReadOnly(err) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
