package logstore

import (
	"os"

	"golang.org/x/sys/unix"
)

func newMemoryFile() (*os.File, error) {
	const name = "ashlar-raft"
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil { // an old kernel, or a sandbox
		return newTemporaryFile()
	}
	return os.NewFile(uintptr(fd), name), nil
}
