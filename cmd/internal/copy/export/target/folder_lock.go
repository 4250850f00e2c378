package target

import (
	"context"
	"os"

	"github.com/ashlar/ashlar/protocol"
)

const lockName = WorkFolder + "/lock"

// Lock takes a file lock, which the kernel releases when the process ends. The file is never removed, because two runs
// could then lock different files of that name.
func (f *folder) Lock(context.Context) error {
	if err := f.makeFolders(WorkFolder); err != nil {
		return f.explain(WorkFolder, err)
	}
	file, err := f.root.OpenFile(lockName, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return f.explain(lockName, err)
	}
	if err := lockFile(file); err != nil {
		if file.Close(); isAny(err, lockHeldErrors...) {
			return lockedError(f)
		}
		return protocol.Errorf(protocol.Disk, "the file system of %s must support file locks (%v); for NFS, use version 4 or start rpc.statd", f.path, err)
	}
	f.lock = file
	return f.explain(tempFolder, f.root.RemoveAll(tempFolder))
}

// checkAttached fails if the path no longer leads to the open folder, or to the locked file.
func (f *folder) checkAttached() error {
	if now, err := os.Stat(f.path); err != nil || !isSameFile(f.top, now) {
		return failf(ErrUnmounted, "%s was unmounted, moved or removed during the run; mount it again, and the same command resumes", f.path)
	}
	if now, err := f.root.Stat(lockName); f.lock != nil && (err != nil || !isSameFile(f.lock, now)) {
		return lostLockError(f)
	}
	return nil
}

func isSameFile(open *os.File, other os.FileInfo) bool {
	info, err := open.Stat()
	return err == nil && os.SameFile(info, other)
}
