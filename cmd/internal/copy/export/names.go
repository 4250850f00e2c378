package export

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"runtime"
	"strconv"
	"strings"
	"unicode"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/text/filename"
)

const (
	windowsReserved = `"*:<>?|`
	// A mapped segment has up to maxStem bytes of the original, "~", suffixDigits of a hash, and the extension.
	maxStem      = 64
	suffixDigits = 12
	maxExtension = 12
	// maxNameAttempts bounds the hashes that are tried for one segment.
	maxNameAttempts = 16
	// longFolder holds the files whose whole path is too long.
	longFolder = "~long"
)

// namer chooses the paths of one bucket's plain files, so that no two collide on the target.
type namer struct {
	root     string
	portable bool
	limits   target.Limits
	// claims is keyed by fold. parents has the names that are also folders of other objects.
	claims  table[claim]
	parents table[bool]
	// loadClaim, if set, reserves what occupies a path that claims lacks.
	loadClaim func(file string)
	// These skip repeated work for consecutive names in one folder.
	lastParent, lastClaimed string
}

// claim reserves a path in one spelling.
type claim struct {
	Path   string
	Folder bool `json:",omitempty"`
}

// fold returns the same text for all paths that the target may treat as one.
func (n *namer) fold(file string) string {
	if !n.portable {
		return file
	}
	return filename.Fold(file)
}

func parentOf(name string) string { return name[:max(0, strings.LastIndexByte(name, '/'))] }

// announce must see every name before assign sees the first. Of "a" and "a/b", the single file is then mapped, instead
// of the whole folder.
func (n *namer) announce(name string) {
	for parent := parentOf(name); parent != "" && parent != n.lastParent; parent = parentOf(parent) {
		n.parents.put(parent, true)
	}
	n.lastParent = parentOf(name)
}

// reserve claims the path of a file, and its folders.
func (n *namer) reserve(file string) {
	n.claims.put(n.fold(file), claim{Path: file})
	for parent := parentOf(file); parent != "" && parent != n.lastClaimed; parent = parentOf(parent) {
		n.claims.put(n.fold(parent), claim{Path: parent, Folder: true})
	}
	n.lastClaimed = parentOf(file)
}

// assign reserves a path for an object. It returns "" if the target has none to offer.
func (n *namer) assign(name string) string {
	_, isParent := n.parents.get(name)
	file := n.findPath(strings.Split(name, "/"), isParent)
	if len(file) > n.limits.MaxName {
		file = n.findPath([]string{longFolder, mapSegment(path.Base(name), name)}, false)
	}
	if file == "" || len(file) > n.limits.MaxName {
		return ""
	}
	n.reserve(file)
	return file
}

func (n *namer) findPath(segments []string, mapsLast bool) string {
	file := n.root
	for i, segment := range segments {
		isFolder, chosen := i < len(segments)-1, segment
		usable := n.canHold(segment) && (isFolder || !mapsLast)
		for attempt := 0; !usable || !n.isFree(file+"/"+chosen, isFolder); attempt++ {
			if attempt == maxNameAttempts {
				return ""
			}
			chosen, usable = mapSegment(segment, segment+"/"+strconv.Itoa(attempt)), true
		}
		file += "/" + chosen
	}
	return file
}

func (n *namer) isFree(file string, isFolder bool) bool {
	if isFolder && strings.HasPrefix(n.lastClaimed+"/", file+"/") {
		return true
	}
	if n.loadClaim != nil && !n.claims.has(n.fold(file)) {
		n.loadClaim(file)
	}
	c, taken := n.claims.get(n.fold(file))
	return !taken || isFolder && c == claim{Path: file, Folder: true}
}

func (n *namer) canHold(segment string) bool {
	// MinIO ignores spaces around "." and "..", and keeps each object in a file xl.meta.
	switch trimmed := strings.TrimSpace(segment); {
	case trimmed == "" || trimmed == "." || trimmed == ".." || !n.limits.Folder && segment == "xl.meta":
		return false
	case len(segment) > n.limits.MaxSegment || strings.ContainsFunc(segment, isUnsafe):
		return false
	case !n.portable:
		return true
	}
	// macOS keeps the extended attributes of a file x in "._x".
	return !strings.ContainsFunc(segment, isUnportable) && strings.TrimRight(segment, ". ") == segment &&
		!strings.HasPrefix(segment, "._") && !filename.IsDevice(segment) && !filename.IsShortAlias(segment)
}

// isUnsafe reports characters that separate paths on some systems, or that the XML of an S3 listing cannot hold.
func isUnsafe(c rune) bool {
	return c == '\\' || c == '/' || unicode.IsControl(c) || c == 0xfffe || c == 0xffff
}

// isUnportable includes format characters, which HFS+ ignores, and private ones, to which SMB maps reserved characters.
func isUnportable(c rune) bool {
	return isUnsafe(c) || strings.ContainsRune(windowsReserved, c) || !unicode.IsGraphic(c)
}

// mapSegment returns a name that every target can hold, that resembles segment, and that depends on seed.
func mapSegment(segment, seed string) string {
	extension := path.Ext(segment)
	if len(extension) < 2 || len(extension) > maxExtension || strings.ContainsFunc(extension, isUnportable) || strings.Contains(extension, " ") {
		extension = ""
	}
	stem := strings.Map(func(c rune) rune {
		if c == '.' || isUnportable(c) {
			return '_'
		}
		return c
	}, strings.TrimSuffix(segment, extension))
	return strings.ToValidUTF8(stem[:min(len(stem), maxStem)], "") + "~" + checksum([]byte(seed))[:suffixDigits] + extension
}

// needsPortableNames tests whether a target ignores letter case or Unicode normalization, or refuses or changes the
// characters that Windows reserves.
func needsPortableNames(ctx context.Context, t target.Target) (bool, error) {
	if runtime.GOOS == "windows" && t.Limits().Folder {
		return true, nil
	}
	for _, name := range []string{"a\u00e9", "a" + windowsReserved + "."} {
		file := probeFolder + "/" + name
		if err := t.Put(ctx, target.File{Name: file}, strings.NewReader("")); errors.Is(err, target.ErrBadName) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		exact, err := isOnlySpelling(ctx, t, file, probeFolder+"/A\u00e9", probeFolder+"/ae\u0301")
		if err = errors.Join(err, t.Remove(ctx, file)); err != nil || !exact {
			return true, err
		}
	}
	return false, nil
}

func isOnlySpelling(ctx context.Context, t target.Target, file string, others ...string) (listed bool, err error) {
	for _, other := range others {
		if _, err := t.Stat(ctx, other); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	for f, err := range t.List(ctx, parentOf(file)) {
		if err != nil || f.Name == file {
			return err == nil, err
		}
	}
	return false, nil
}
