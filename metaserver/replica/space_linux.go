package replica

import (
	"errors"
	"os"
	"strings"
	"sync"
	"syscall"
)

// diskSpace returns the space of dir's file system. The kernel counts blocks in fragments
// (statvfs(3)).
func diskSpace(dir string) (space, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return space{}, err
	}
	size := uint64(max(s.Frsize, 0))
	if size == 0 {
		size = uint64(max(s.Bsize, 0))
	}
	found := space{total: s.Blocks * size, free: s.Bavail * size, inodes: s.Files, freeInodes: s.Ffree}
	// If a program of root has filled an ext4, the space of the ballast goes to root's reserve, and none counts as free.
	if rest := s.Bavail + min(s.Blocks/ext4OwnShare, ext4OwnBlocks); s.Type == ext4Magic && s.Bfree > rest && isRoot() {
		found.privileged = (s.Bfree - rest) * size
	}
	return found, nil
}

// ext4 keeps 2% of the device for itself, and at most 4096 blocks (reserved_clusters in the kernel's manual). The share
// here is larger, because statfs does not count the whole device.
const (
	ext4Magic     = 0xef53
	ext4OwnShare  = 40
	ext4OwnBlocks = 4096
)

// isRoot reports whether this process is the machine's root, and not only that of a user namespace.
var isRoot = sync.OnceValue(func() bool {
	ids, _ := os.ReadFile("/proc/self/uid_map")
	return os.Geteuid() == 0 && strings.HasPrefix(strings.Join(strings.Fields(string(ids)), " "), "0 0 ")
})

// reserveBytes makes the file system reserve size bytes for f.
func reserveBytes(f *os.File, size int64) error {
	for {
		err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
