package device

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// maxLayers bounds the partitions and volumes between a file system and its drive.
const maxLayers = 8

func namesOf(folder string) (disk, fileSystem string) {
	// Containers share the boot id with their host, but not the machine id.
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var st syscall.Stat_t
	if err != nil || syscall.Stat(folder, &st) != nil {
		return "", ""
	}
	dev := uint64(st.Dev)
	if strings.HasPrefix(formatNumber(dev), "0:") { // each subvolume of btrfs and each data set of ZFS has a number of its own
		kind, source := findMountOf(folder)
		if pool, _, _ := strings.Cut(source, "/"); kind == "zfs" {
			return string(boot) + "zfs " + pool, string(boot) + "zfs " + pool
		}
		if kind == "btrfs" {
			if syscall.Stat(source, &st) != nil {
				return string(boot) + source, string(boot) + source
			}
			dev = uint64(st.Rdev)
		}
	}
	number := formatNumber(dev)
	return string(boot) + findDrive("/sys", number), string(boot) + number
}

// formatNumber returns MAJOR:MINOR. The SDK imports this package, and must not need the module golang.org/x/sys.
func formatNumber(dev uint64) string {
	return fmt.Sprintf("%d:%d", dev>>8&0xfff, dev&0xff|dev>>12&0xfff00)
}

// findDrive follows a block device down through partitions, and through volumes that lie on a single device. It returns
// the name of the last device, or number if sysfs does not have it.
func findDrive(sys, number string) string {
	at, err := filepath.EvalSymlinks(filepath.Join(sys, "dev/block", number))
	if err != nil {
		return number
	}
	for range maxLayers {
		if _, err := os.Stat(filepath.Join(at, "partition")); err == nil {
			at = filepath.Dir(at)
		}
		below, _ := filepath.Glob(filepath.Join(at, "slaves/*"))
		if len(below) != 1 {
			break
		}
		next, err := filepath.EvalSymlinks(below[0])
		if err != nil {
			break
		}
		at = next
	}
	return filepath.Base(at)
}

func findMountOf(folder string) (kind, source string) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err == nil {
		folder, err = filepath.Abs(folder)
	}
	if err == nil {
		folder, err = filepath.EvalSymlinks(folder)
	}
	if err != nil {
		return "", ""
	}
	return findMount(string(mounts), folder)
}

// findMount returns the type and the source of the innermost mount above folder. mounts has the format of fstab(5).
func findMount(mounts, folder string) (kind, source string) {
	longest := -1
	for line := range strings.Lines(mounts) {
		fields := strings.Split(line, " ")
		if len(fields) < 3 {
			continue
		}
		point := strings.TrimSuffix(strings.ReplaceAll(fields[1], `\040`, " "), "/")
		if len(point) >= longest && strings.HasPrefix(folder+"/", point+"/") {
			longest, source, kind = len(point), fields[0], fields[2]
		}
	}
	return kind, source
}
