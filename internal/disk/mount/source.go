package mount

import (
	"os"
	"path/filepath"
	"strings"
)

// sourceColumn has, in a line of Now, the folder of the file system that is mounted.
const sourceColumn = 3

// Source is the folder of a file system that a mount shows: "/" for a whole disk or a btrfs subvolume, a longer path
// for a bind mount, and "" if it is unknown.
//
// In a container, a data folder is a mount point even if the host has not mounted its disk. Only the source tells the
// difference: it is then the path of the host's mount point, on the host's system disk.
type Source string

// SourceOf returns the source of the mount at point, which is a result of [PointOf]. now is the file [Now], except in
// tests.
func SourceOf(point, now string) (source Source) {
	lines, _ := os.ReadFile(now) // only Linux has it
	for line := range strings.Lines(string(lines)) {
		fields := splitFields(line)
		if len(fields) <= pointColumn || unescapePath(fields[pointColumn]) != point {
			continue
		}
		// A later mount hides an earlier one.
		source = Source(trimSubvolume(unescapePath(fields[sourceColumn]), fields[len(fields)-1]))
	}
	return source
}

// trimSubvolume returns folder as a path within the btrfs subvolume that options name, if they name one.
func trimSubvolume(folder, options string) string {
	for option := range strings.SplitSeq(options, ",") {
		name, isSubvolume := strings.CutPrefix(option, "subvol=")
		if subvolume := unescapePath(name); isSubvolume && isBelow(folder+"/", subvolume) {
			return filepath.Join("/", strings.TrimPrefix(folder, subvolume))
		}
	}
	return folder
}

// MayLackDisk reports whether s is an ordinary folder, which may be the mount point of a disk that is not mounted.
// Docker and Podman create their named volumes, so those are not.
func (s Source) MayLackDisk() bool {
	const volumeFolder = "_data"
	return filepath.IsAbs(string(s)) && s != "/" && filepath.Base(string(s)) != volumeFolder
}

// Lacks reports whether s is what remains when the disk of the source former is not mounted: the same path, below a
// folder of another file system.
func (s Source) Lacks(former Source) bool {
	if former == "" || s == former || !s.MayLackDisk() {
		return false
	}
	return former == "/" || strings.HasSuffix(string(s), string(former))
}
