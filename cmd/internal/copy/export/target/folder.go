package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/disk/syncfs"
	"github.com/ashlar/ashlar/protocol"
)

const (
	tempFolder = WorkFolder + "/tmp"
	// maxPath stays below PATH_MAX, so that other programs can open every file.
	maxPath = 4000
	// listPage is the number of entries that are read from a folder at once.
	listPage = 512
	// An export has the data of all tenants, so only its owner may read it.
	fileMode, folderMode = 0o600, 0o700
)

type copyBuffer [256 << 10]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }}

type folder struct {
	path string
	root *os.Root
	// top is opened before any write, because syncfs reports only the write errors since then.
	top       *os.File
	hasSyncfs bool
	lock      *os.File
	// tree keeps the removal of empty folders (write lock) apart from renames into them (read lock).
	tree sync.RWMutex

	syncing sync.Mutex
	// dirty has the folders that need an fsync, if there is no syncfs.
	dirty map[string]bool
	// syncErr is permanent, because the kernel reports lost writes only once.
	syncErr error
}

// OpenFolder opens a folder. It never creates one, because that would fill the system disk if a mount is missing.
func OpenFolder(dir string) (Target, error) { return openFolder(dir, mount.Table) }

func openFolder(dir, fstab string) (Target, error) {
	if dir == "" {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the name of the export's folder must not be empty")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	// OpenRoot reports a path that cannot be resolved.
	if point, _ := mount.FindUnmounted(filepath.Join(dir, WorkFolder), fstab, mount.Now); point != "" {
		return nil, failf(ErrUnmounted, "%s belongs on the disk that %s lists for %s, which is not mounted; mount it", dir, fstab, point)
	}
	f := &folder{path: dir, dirty: map[string]bool{}}
	if f.root, err = os.OpenRoot(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, failf(ErrUnmounted, "the folder %s does not exist; mount its disk, or create the folder for a first export", dir)
	} else if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "%s must be a folder that this user can open: %v", dir, err)
	}
	if f.top, err = f.root.Open("."); err != nil {
		return nil, errors.Join(f.explain(".", err), f.root.Close())
	}
	f.hasSyncfs = syncfs.IsReliable(f.top)
	return f, nil
}

func (f *folder) Name() string { return f.path }

func (f *folder) Limits() Limits {
	return Limits{Folder: true, MaxName: maxPath, MaxSegment: maxSegment}
}

func (f *folder) Close() (err error) {
	if f.lock != nil {
		err = f.lock.Close()
	}
	return errors.Join(err, f.top.Close(), f.root.Close())
}

func (f *folder) Put(ctx context.Context, file File, r io.Reader) error {
	if err := checkNames(ctx, file.Name); err != nil {
		return err
	}
	temp, content := tempFolder+"/"+rand.Text(), &checkedReader{ctx: ctx, r: r, file: file}
	err := f.write(temp, file, content)
	if err == nil && file.Durable {
		err = f.checkAttached()
	}
	if err == nil {
		err = f.rename(temp, file.Name)
	}
	if err != nil {
		_ = f.root.Remove(temp) // Otherwise the next Lock removes it.
		if content.hasFailed() {
			return content.err
		}
		return f.explain(file.Name, err)
	}
	for dir := file.Name; file.Durable && err == nil && dir != "."; {
		dir = path.Dir(dir)
		err = f.syncFolder(dir, (*os.File).Sync)
	}
	return f.explain(file.Name, err)
}

func (f *folder) write(temp string, file File, content io.Reader) error {
	const create = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	out, err := f.root.OpenFile(temp, create, fileMode)
	if errors.Is(err, fs.ErrNotExist) {
		if err = f.makeFolders(tempFolder); err == nil {
			out, err = f.root.OpenFile(temp, create, fileMode)
		}
	}
	if err != nil {
		return err
	}
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	switch _, err = io.CopyBuffer(struct{ io.Writer }{out}, content, buffer[:]); {
	case err != nil:
	case file.Durable:
		err = out.Sync()
	case !f.hasSyncfs:
		err = fsync(out)
	}
	// Network file systems write at Close, which would change the date.
	if err = cmp.Or(err, out.Close()); err != nil || file.Modified.IsZero() {
		return err
	}
	return f.root.Chtimes(temp, file.Modified, file.Modified)
}

// makeFolders is MkdirAll for concurrent callers.
func (f *folder) makeFolders(dir string) error {
	err := f.root.Mkdir(dir, folderMode)
	if errors.Is(err, fs.ErrNotExist) && path.Dir(dir) != "." {
		if err = f.makeFolders(path.Dir(dir)); err == nil {
			err = f.root.Mkdir(dir, folderMode)
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

func (f *folder) rename(from, to string) error {
	if f.root.Rename(from, to) == nil {
		return f.markDirty(to)
	}
	// A killed run can leave empty folders where a file belongs now.
	if f.isFolder(to) && !f.removeEmptyTree(to) {
		return failf(ErrBadName, "%s in %s must be a file, but is a folder that is not empty; move it away", protocol.Quote(to), f.path)
	}
	f.tree.RLock()
	defer f.tree.RUnlock()
	err := f.makeFolders(path.Dir(to))
	if err == nil {
		err = f.root.Rename(from, to)
	}
	if err == nil {
		return f.markDirty(to)
	}
	if obstacle := f.findObstacle(to); obstacle != "" {
		return failf(ErrBadName, "%s in %s must be a folder, but is a file or a link; move it away", protocol.Quote(obstacle), f.path)
	}
	// Some file systems say that a name with a forbidden character does not exist.
	if _, lost := f.root.Lstat(from); lost == nil && (isAny(err, nameErrors...) || errors.Is(err, fs.ErrNotExist)) {
		return failf(ErrBadName, "the file system of %s refuses the name %s: %v", f.path, protocol.Quote(to), errors.Unwrap(err))
	}
	return err
}

// findObstacle returns the parent of name that exists and is not a folder, or "".
func (f *folder) findObstacle(name string) string {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if info, err := f.root.Lstat(dir); err == nil && !info.IsDir() {
			return dir
		}
	}
	return ""
}

func (f *folder) isFolder(name string) bool {
	info, err := f.root.Lstat(name)
	return err == nil && info.IsDir()
}

func (f *folder) removeEmptyFolder(dir string) bool {
	f.tree.Lock()
	defer f.tree.Unlock()
	return f.isFolder(dir) && f.root.Remove(dir) == nil
}

func (f *folder) removeEmptyTree(dir string) bool {
	for entry, err := range f.readFolder(dir) {
		if err != nil || !entry.IsDir() || !f.removeEmptyTree(path.Join(dir, entry.Name())) {
			return false
		}
	}
	return f.removeEmptyFolder(dir)
}

func (f *folder) removeEmptyParents(name string) error {
	for dir := path.Dir(name); dir != "." && f.removeEmptyFolder(dir); {
		dir = path.Dir(dir)
	}
	return f.markDirty(name)
}

func (f *folder) Stat(ctx context.Context, name string) (File, error) {
	if err := checkNames(ctx, name); err != nil {
		return File{}, err
	}
	switch info, err := f.root.Lstat(name); {
	case err == nil && info.Mode().IsRegular():
		return File{Name: name, Size: info.Size(), Modified: info.ModTime()}, nil
	case err == nil && !info.IsDir():
		return File{}, failf(ErrSpecialFile, "%s in %s is not a regular file", protocol.Quote(name), f.path)
	case err == nil, errors.Is(err, fs.ErrNotExist), isAny(err, nameErrors...), f.findObstacle(name) != "":
		return File{}, missingError(f, name)
	default:
		return File{}, f.explain(name, err)
	}
}

func (f *folder) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	// Opening a named pipe would block.
	if _, err := f.Stat(ctx, name); err != nil {
		return nil, err
	}
	file, err := f.root.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingError(f, name)
	} else if err != nil {
		return nil, f.explain(name, err)
	}
	return readCloser{&checkedReader{ctx: ctx, r: file, file: File{Size: UnknownSize}}, file}, nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

func (f *folder) Move(ctx context.Context, from, to string) error {
	_, err := f.Stat(ctx, from)
	if err = cmp.Or(err, checkNames(ctx, to)); err != nil {
		return err
	}
	if err := f.rename(from, to); err != nil {
		return f.explain(to, err)
	}
	return f.removeEmptyParents(from)
}

func (f *folder) Remove(ctx context.Context, name string) error {
	_, err := f.Stat(ctx, name)
	if err == nil {
		err = f.root.Remove(name)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f.explain(name, err)
	}
	return f.removeEmptyParents(name)
}

func (f *folder) List(ctx context.Context, dir string) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) { f.walk(ctx, path.Clean(dir), yield) }
}

func (f *folder) walk(ctx context.Context, dir string, yield func(File, error) bool) bool {
	for entry, err := range f.readFolder(dir) {
		if errors.Is(err, fs.ErrPermission) && mayBeForeign(dir) {
			return yield(File{Name: dir}, nil)
		}
		if err = cmp.Or(context.Cause(ctx), f.explain(dir, err)); err != nil {
			yield(File{}, err)
			return false
		}
		switch name := path.Join(dir, entry.Name()); {
		case isWorkFile(name), name == "lost+found", name == "System Volume Information":
		case entry.IsDir() && !f.walk(ctx, name, yield):
			return false
		case !entry.IsDir() && !yield(File{Name: name, Size: entry.Size(), Modified: entry.ModTime()}, nil):
			return false
		}
	}
	return true
}

// mayBeForeign reports whether a folder is named like those that a NAS or a desktop adds everywhere, such as @eaDir. If
// it is unreadable, it is listed as a special file. Any other unreadable folder may hide files of the export.
func mayBeForeign(dir string) bool {
	return path.Dir(dir) != "." && strings.ContainsAny(path.Base(dir)[:1], "@#$.")
}

// readFolder treats a folder that is missing, or is removed meanwhile, as empty.
func (f *folder) readFolder(dir string) iter.Seq2[fs.FileInfo, error] {
	return func(yield func(fs.FileInfo, error) bool) {
		if info, err := f.root.Lstat(dir); err == nil && !info.IsDir() {
			return
		}
		open, err := f.root.Open(dir)
		if err == nil {
			defer open.Close()
		}
		for err == nil {
			var page []fs.FileInfo
			page, err = open.Readdir(listPage)
			for _, entry := range page {
				if !yield(entry, nil) {
					return
				}
			}
		}
		if !isAny(err, io.EOF, fs.ErrNotExist, syscall.ENOTDIR) {
			yield(nil, err)
		}
	}
}

// explain adds the cause and the next step to an error of the operating system.
func (f *folder) explain(name string, err error) error {
	if _, explained := errors.AsType[*protocol.Error](err); explained || err == nil || isAny(err, context.Canceled, context.DeadlineExceeded) {
		return err
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // The name of a temporary file would only confuse.
	}
	switch name = protocol.Quote(name); {
	case isAny(err, fullErrors...):
		return fullError(f, err)
	case errors.Is(err, errReadOnlyDisk):
		return failf(ErrReadOnly, "%s is on a read-only file system; look for disk errors in the system's log, and mount it for writing", f.path)
	case errors.Is(err, fs.ErrPermission):
		return failf(ErrReadOnly, "%s in %s: %v; this user must own the folder and its files, which on exFAT and SMB the mount option uid= decides",
			name, f.path, err)
	case errors.Is(err, errFileSize):
		return failf(ErrFileTooLarge, "%s is too large for the file system of %s; FAT32 holds files below 4 GiB, so use exFAT or ext4", name, f.path)
	case isAny(err, detachedErrors...):
		return failf(ErrUnmounted, "%s is no longer mounted or reachable (%v); mount it again, and the same command resumes", f.path, err)
	}
	return protocol.Errorf(protocol.Disk, "%s in %s: %v; check that the disk is connected and mounted, and the system's log", name, f.path, err)
}
