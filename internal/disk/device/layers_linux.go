package device

import (
	"os"
	"path/filepath"
	"strings"
)

// listLayers names the pool, volumes, arrays, partitions and drives that hold path. It goes below a LUKS volume
// only with belowCrypt.
func listLayers(path string, belowCrypt bool) []string {
	dev, err := statDevice(path)
	if err != nil {
		return nil
	}
	kind, source := findMountOf(path)
	return sysfs("/sys").listLayers(formatNumber(dev), kind, source, belowCrypt)
}

// sysfs is the mount point of sysfs.
type sysfs string

func (s sysfs) glob(pattern ...string) []string {
	found, _ := filepath.Glob(filepath.Join(string(s), filepath.Join(pattern...)))
	return found
}

// listLayers names the storage layers under a file, given its device number, and the type and source of its mount.
func (s sysfs) listLayers(number, kind, source string, belowCrypt bool) (names []string) {
	tops := s.glob("dev/block", number)
	switch kind {
	case "zfs":
		pool, _, _ := strings.Cut(source, "/")
		return []string{"zfs " + pool}
	case "btrfs":
		names = append(names, "btrfs "+source)
		for _, one := range s.glob("fs/btrfs/*/devices", s.findKernelName(source)) {
			tops, _ = filepath.Glob(filepath.Join(filepath.Dir(one), "*"))
		}
	}
	for _, top := range tops {
		names = appendLayers(names, top, belowCrypt, maxLayers)
	}
	return names
}

// findKernelName returns a name such as sda1 or dm-0. Containers and systemd's PrivateDevices hide the file in /dev.
func (s sysfs) findKernelName(source string) string {
	if real, err := filepath.EvalSymlinks(source); err == nil {
		source = real
	}
	if name, isMapped := strings.CutPrefix(source, "/dev/mapper/"); isMapped {
		for _, volume := range s.glob("block/dm-*") {
			if readAttribute(volume, "dm/name") == name {
				return filepath.Base(volume)
			}
		}
	}
	return filepath.Base(source)
}

// appendLayers appends the name of the block device with this folder in sysfs, and those of all below it.
func appendLayers(names []string, at string, belowCrypt bool, depth int) []string {
	at, err := filepath.EvalSymlinks(at)
	if err != nil || depth == 0 {
		return names
	}
	names = append(names, filepath.Base(at))
	if !belowCrypt && strings.HasPrefix(readAttribute(at, "dm/uuid"), "CRYPT-LUKS") {
		return names
	}
	below, _ := filepath.Glob(filepath.Join(at, "slaves/*"))
	if _, err := os.Stat(filepath.Join(at, "partition")); err == nil {
		below = append(below, filepath.Dir(at))
	}
	for _, next := range below {
		names = appendLayers(names, next, belowCrypt, depth-1)
	}
	return names
}

func readAttribute(device, name string) string {
	text, _ := os.ReadFile(filepath.Join(device, name))
	return strings.TrimSpace(string(text))
}
