package logstore

import (
	"bytes"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// comparedAtOnce is a multiple of every block size that direct I/O may require.
const comparedAtOnce = 1 << 20

// checkStored returns nil if reads of a file return what its disk has. It takes the place of a sync on a read-only file
// system: after a failed write, the page cache shows bytes that are gone at the next mount.
func checkStored(path string) error {
	cached, err := os.Open(path)
	if err != nil {
		return err
	}
	defer cached.Close()
	if err := unix.Fadvise(int(cached.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return err
	}
	direct, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if errors.Is(err, unix.EINVAL) {
		return nil // without direct I/O, dropping the cache is all that can be done
	}
	if err != nil {
		return err
	}
	defer direct.Close()
	aligned, err := unix.Mmap(-1, 0, comparedAtOnce, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(aligned) }()
	seen := make([]byte, comparedAtOnce)
	for {
		stored, err := direct.Read(aligned)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		n, err := cached.Read(seen)
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			return err
		case !bytes.Equal(aligned[:stored], seen[:n]):
			return errors.New("the page cache has bytes that the disk lacks")
		case n < comparedAtOnce:
			return nil
		}
	}
}
