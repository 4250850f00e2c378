package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"
)

// IsAbsent reports whether err says that the name is not there: ENOENT, and
// nothing else.
func IsAbsent(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// IsFull reports whether err says that the disk is full or the quota is used up.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// IsReadOnly reports whether err says that the file system takes no writes.
func IsReadOnly(err error) bool { return errors.Is(err, syscall.EROFS) }

// IsIO reports whether err means that the device or its driver failed. A read through the
// page cache returns EIO for every such failure; a direct read returns the device's own
// error.
func IsIO(err error) bool {
	return errors.Is(err, syscall.EIO) || isBadSector(err) || isLostDevice(err)
}

// IsUnreadable reports whether err means that this one file cannot be read, even with
// another try: a bad sector, a damaged entry of the file system, or missing permissions.
func IsUnreadable(err error) bool {
	return IsIO(err) && !isLostDevice(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ELOOP) || isDamaged(err)
}

// IsLocked reports whether err says that another owner has the lock.
func IsLocked(err error) bool { return errors.Is(err, syscall.EWOULDBLOCK) }

// IsExhausted reports whether err means that the process or the machine has no free file
// descriptor, so that nothing was done.
func IsExhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// IsNoMemory reports whether err means that the machine, or the process's share of it, had
// too little memory for the operation.
func IsNoMemory(err error) bool { return errors.Is(err, syscall.ENOMEM) }

// WriteFile creates a file of the given content and syncs it. After an error the
// name may exist; the caller removes it.
func WriteFile(f FS, name string, content ...[]byte) error {
	file, err := f.Create(name)
	if err != nil {
		return err
	}
	var off int64
	for _, part := range content {
		if _, err = file.WriteAt(part, off); err != nil {
			return errors.Join(err, file.Close())
		}
		off += int64(len(part))
	}
	if err = file.Sync(); err != nil {
		return errors.Join(err, file.Close())
	}
	return file.Close()
}

// RenameAndSync renames oldName, whose content must be synced already, to newName, and
// returns when the new name is durable. It replaces a file that has the new name. If the
// sync fails, the error is ErrFolderSync.
func RenameAndSync(f FS, oldName, newName string) error {
	if err := f.Rename(oldName, newName); err != nil {
		return err
	}
	err := f.SyncDir(path.Dir(newName))
	if err != nil && !IsExhausted(err) {
		return fmt.Errorf("%w: %w", ErrFolderSync, err)
	}
	return err
}

// ErrFolderSync means that the sync of a folder has failed. That is final whatever the cause
// is, also a full disk: other names in the folder may be lost too.
var ErrFolderSync = errors.New("a folder could not be synced")

// ReplaceFile writes content to the file name, durably and atomically: after a crash the
// file has either its old or its new content. tmp is the name of a temporary file on the
// same FS.
func ReplaceFile(f FS, name, tmp string, content []byte) error {
	if err := f.Remove(tmp); err != nil && !IsAbsent(err) {
		return err
	}
	if err := WriteFile(f, tmp, content); err != nil {
		// The first error is the one that matters. The next start removes tmp if this
		// fails.
		_ = f.Remove(tmp)
		return err
	}
	return RenameAndSync(f, tmp, name)
}

// ReadFile returns the content of a file of at most limit bytes; a longer one is an
// error.
func ReadFile(f FS, name string, limit int64) ([]byte, error) {
	file, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EFBIG}
	}
	content := make([]byte, size)
	if _, err := file.ReadAt(content, 0); err != nil {
		return nil, err
	}
	return content, nil
}
