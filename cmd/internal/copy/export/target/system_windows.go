package target

import (
	"os"

	"golang.org/x/sys/windows"
)

const errReadOnlyDisk, errFileSize = windows.ERROR_WRITE_PROTECT, windows.ERROR_FILE_TOO_LARGE

var (
	fullErrors     = []error{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED}
	nameErrors     = []error{windows.ERROR_INVALID_NAME, windows.ERROR_FILENAME_EXCED_RANGE}
	detachedErrors = []error{windows.ERROR_NOT_READY, windows.ERROR_DEV_NOT_EXIST, windows.ERROR_NETNAME_DELETED}
	lockHeldErrors = []error{windows.ERROR_LOCK_VIOLATION}
)

func lockFile(f *os.File) error {
	const how = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, new(windows.Overlapped))
}

func fsync(f *os.File) error { return f.Sync() }
