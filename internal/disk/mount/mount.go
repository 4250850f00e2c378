// Package mount tells a folder on a mounted disk from the empty folder that is left when the
// disk is not mounted. Servers must not initialize the second kind.
package mount

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// Table lists the disks that the machine mounts when it starts.
	Table = "/etc/fstab"
	// Now lists what is mounted at the moment. Only Linux has it.
	Now = "/proc/self/mountinfo"
	// pointColumn has the mount point in a line of Now.
	pointColumn = 4
)

// FindUnmounted returns a mount point above dir where table names a disk and none is mounted;
// "" if there is none. table and now are the files [Table] and [Now], except in tests.
//
// Some mount points in the table are unrelated to dir, and may be on an unreachable server. Accessing such a file
// system would hang. So FindUnmounted enters no mounted file system that dir is not below.
func FindUnmounted(dir, table, now string) (string, error) {
	places, err := readPlaces(table, 1)
	if err != nil {
		return "", nil // for example on systems without such a table
	}
	mounted, _ := readPlaces(now, pointColumn)
	bound := readSelfBound(now)
	dir, err = filepath.Abs(dir)
	if err == nil {
		dir, err = resolveLinks(dir, nil)
	}
	if err != nil {
		return "", protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	foreign := slices.DeleteFunc(slices.Clone(mounted), func(place string) bool { return isBelow(dir, place) })
	for _, place := range places {
		real, err := resolveLinks(place, foreign)
		if err != nil || real == "/" || !isBelow(dir, real) {
			continue
		}
		if slices.Contains(bound, real) && !bindsItself(table, place) {
			return place, nil
		}
		if slices.Contains(mounted, real) {
			continue
		}
		if _, err := os.Stat(real); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if root, err := isPoint(real, bound); err != nil {
			return "", err
		} else if root {
			continue
		}
		return place, nil
	}
	return "", nil
}

// DescribeAbove returns a text that changes when a file system is mounted or unmounted at dir or above it. It touches
// none of them. now is the file [Now], except in tests.
func DescribeAbove(dir, now string) (mounts string) {
	lines, _ := os.ReadFile(now)
	for line := range strings.Lines(string(lines)) {
		if fields := splitFields(line); len(fields) > pointColumn && isBelow(dir+"/", unescapePath(fields[pointColumn])) {
			mounts += line
		}
	}
	return mounts
}

// readPlaces reads the absolute paths in one column of a table of mounts.
func readPlaces(table string, column int) (places []string, err error) {
	lines, err := os.ReadFile(table)
	for line := range strings.Lines(string(lines)) {
		fields := splitFields(line)
		if len(fields) <= column+1 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if place := unescapePath(fields[column]); filepath.IsAbs(place) {
			places = append(places, place)
		}
	}
	return places, err
}

// splitFields is strings.Fields for a table of mounts, whose paths can have Unicode spaces without an escape.
func splitFields(line string) []string {
	return strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
}

// escapes undoes the octal escapes of fstab(5) and mountinfo.
var escapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func unescapePath(field string) string { return filepath.Clean(escapes.Replace(field)) }

// isBelow reports whether dir is below place. Neither path may contain symbolic links.
func isBelow(dir, place string) bool {
	return strings.HasPrefix(dir, strings.TrimSuffix(place, "/")+"/")
}

// maxLinks bounds the links that are followed to a folder, as the kernel does.
const maxLinks = 40

// resolveLinks follows the symbolic links in an absolute path, of which the last parts may not exist yet. If the path
// leads to one of the mount points in closed, it fails without accessing it.
func resolveLinks(path string, closed []string) (string, error) {
	real, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(real, rest[0])
		rest = rest[1:]
		if slices.Contains(closed, next) {
			return "", &fs.PathError{Op: "resolve", Path: next, Err: syscall.EXDEV}
		}
		to, err := os.Readlink(next)
		switch {
		case errors.Is(err, syscall.EINVAL) || errors.Is(err, fs.ErrNotExist): // no link
			real = next
			continue
		case err != nil:
			return "", err
		case links == maxLinks:
			return "", &fs.PathError{Op: "resolve", Path: path, Err: syscall.ELOOP}
		case filepath.IsAbs(to):
			real = "/"
		}
		links++
		rest = slices.Concat(strings.Split(to, "/"), rest)
	}
	return real, nil
}

// IsPoint reports whether a file system is mounted at dir.
func IsPoint(dir string) (bool, error) { return isPoint(dir, readSelfBound(Now)) }

// isPoint is IsPoint for callers that have the result of readSelfBound.
func isPoint(dir string, bound []string) (bool, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	root := false
	if err == nil {
		root, err = isMountRoot(dir)
	}
	root = root && !slices.Contains(bound, dir)
	if err != nil {
		return false, protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return root, nil
}

// PointOf returns the mount point of the file system that has dir, or would have it if it were made.
func PointOf(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = resolveLinks(dir, nil)
	}
	if err != nil {
		return "", protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	bound := readSelfBound(Now)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if root, err := isPoint(dir, bound); root || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return dir, err
		}
	}
	return dir, nil
}
