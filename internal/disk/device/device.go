// Package device tells whether two folders are on the same disk, also if different processes or containers have them.
//
// Folders are on one disk if they are on one file system, on partitions of one drive, on volumes over one drive, or in one
// btrfs file system or ZFS pool. A RAID array counts as one disk. What a hypervisor or a network hides cannot be seen.
package device

import "hash/fnv"

// Of returns a number that is equal for all folders on one disk, and differs between machines. It changes when the machine
// starts again. It is 0 if the disk is not known, and on systems other than Linux.
func Of(folder string) uint64 {
	disk, _ := namesOf(folder)
	return numberOf(disk)
}

// FileSystemOf returns a number that is equal for the folders that share their free space: those of one file system, the
// subvolumes of one btrfs, and the data sets of one ZFS pool. Partitions of one drive do not. It is 0 if that is not known.
func FileSystemOf(folder string) uint64 {
	_, fileSystem := namesOf(folder)
	return numberOf(fileSystem)
}

// FileSystemType returns the type of the file system that has path, or would have it, such as "ext4" or "fuse.mergerfs".
// It is "" if that is not known.
func FileSystemType(path string) string {
	kind, _ := findMountOf(findExisting(path))
	return kind
}

func numberOf(name string) uint64 {
	if name == "" {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return h.Sum64() | 1
}
