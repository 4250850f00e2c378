package miniofolder

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"syscall"
)

// readFlags keeps a pipe from blocking. It also spares the system calls with which package os would set that mode and reset it.
const readFlags = os.O_RDONLY | syscall.O_NONBLOCK

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ENAMETOOLONG)
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// openFile treats all but regular files as absent, since a folder can be named xl.meta.
func openFile(path string) (*os.File, int64, error) {
	f, err := os.OpenFile(path, readFlags, 0)
	if errors.Is(err, syscall.EAGAIN) && isFile(path) {
		f, err = os.Open(path) // A file server such as Samba has a lease on it, which the kernel ends within a bounded time.
	}
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

func readDocument(path string) ([]byte, error) {
	f, size, err := openFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if size > maxDocument {
		return nil, tooLarge(path, maxDocument, "bytes")
	}
	return io.ReadAll(io.LimitReader(f, size))
}

// readFolder iterates over a folder in no order, and follows symbolic links. An absent folder is empty.
func readFolder(path string) iter.Seq2[fs.DirEntry, error] {
	const page = 64
	return func(yield func(fs.DirEntry, error) bool) {
		f, err := os.OpenFile(path+string(filepath.Separator), readFlags, 0)
		if err == nil {
			defer f.Close()
		}
		for err == nil {
			var entries []fs.DirEntry
			entries, err = f.ReadDir(page)
			for _, entry := range entries {
				if !yield(followLink(path, entry), nil) {
					return
				}
			}
		}
		if isAbsent(err) {
			err = checkLink(path)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			yield(nil, err)
		}
	}
}

// checkLink fails for a symbolic link that leads nowhere, such as to a volume that only MinIO's container had.
func checkLink(path string) error {
	target, notLink := os.Readlink(path)
	if notLink != nil {
		return nil
	}
	_, err := os.Stat(path)
	if err != nil {
		return fail(ErrDrives, "%q is a link to %q, which cannot be reached; mount that, or remove the link", path, target)
	}
	return nil
}

// followLink returns a broken link unchanged.
func followLink(folder string, entry fs.DirEntry) fs.DirEntry {
	if entry.Type() != fs.ModeSymlink {
		return entry
	}
	info, err := os.Stat(filepath.Join(folder, entry.Name()))
	if err != nil {
		return entry
	}
	return fs.FileInfoToDirEntry(info)
}
