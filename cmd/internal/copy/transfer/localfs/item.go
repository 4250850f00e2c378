package localfs

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Keys of user metadata.
const (
	KeyType     = "ashlar-type"
	KeyMode     = "ashlar-mode"
	KeyModified = "ashlar-mtime"
	KeySparse   = "ashlar-sparse"
)

// sparse is the value of KeySparse.
const sparse = "true"

// Values of KeyType.
const (
	TypeSymlink   = "symlink"
	TypeDirectory = "directory"
)

// defaultDirMode is the mode of a folder that needs no object of its own.
const defaultDirMode fs.FileMode = 0o755

// Item is one file, link or folder of a tree.
type Item struct {
	// Path is slash-separated and relative to the tree's root.
	Path string
	// Type is 0 for a regular file, fs.ModeSymlink or fs.ModeDir.
	Type fs.FileMode
	// Mode holds the permission bits. It is valid only if HasMode is set.
	Mode    fs.FileMode
	HasMode bool
	// Modified is zero if it is not known.
	Modified time.Time
	// Size is in bytes.
	Size int64
	// Target is where a link points.
	Target string
	// Sparse: the file has holes, which are ranges of zeros that take no space on disk.
	Sparse bool
	// Special: the file has set-user-id, set-group-id or sticky bits, which are not kept.
	Special bool
	// OnOtherDisk: Walk found the item on another file system, mounted below the root.
	OnOtherDisk bool
}

// ItemOf describes the file at path from its info. Target stays empty.
func ItemOf(path string, info fs.FileInfo) Item {
	return Item{
		Path:     path,
		Type:     info.Mode().Type(),
		Mode:     thisSystem.modeOf(info.Mode()),
		HasMode:  true,
		Modified: info.ModTime(),
		Size:     info.Size(),
		Sparse:   info.Mode().IsRegular() && hasHoles(info),
		Special:  info.Mode().IsRegular() && info.Mode()&(fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky) != 0,
	}
}

// HasTime reports whether the time of modification can be stored: RFC 3339 has years up to
// 9999.
func (it Item) HasTime() bool {
	year := it.Modified.UTC().Year()
	return !it.Modified.IsZero() && year >= 0 && year <= 9999
}

// IsSame reports whether two files, or two folders, have the same type, size, mode and time.
// An unknown value is never the same. It does not compare bytes.
func IsSame(a, b Item) bool {
	if a.Type != b.Type || !a.HasMode || !b.HasMode || !thisSystem.isSameMode(a.Mode, b.Mode) {
		return false
	}
	return a.Type == fs.ModeDir || a.Size == b.Size && !a.Modified.IsZero() && thisSystem.isSameTime(a.Modified, b.Modified)
}

// HasSubsecondTime reports whether the mtime has a fractional second, and so can be trusted to reflect changes. A time
// in whole seconds was probably set by a program, such as tar or a reproducible build, which gives the same time to all
// its files.
func (it Item) HasSubsecondTime() bool { return it.Modified.Nanosecond() != 0 }

// ObjectName is the object's name below a prefix.
func (it Item) ObjectName() string {
	if it.Type == fs.ModeDir {
		return it.Path + "/"
	}
	return it.Path
}

// Metadata returns the user metadata that stores the item's properties.
func (it Item) Metadata() map[string]string {
	m := map[string]string{}
	switch it.Type {
	case fs.ModeSymlink:
		m[KeyType] = TypeSymlink
		return m
	case fs.ModeDir:
		m[KeyType] = TypeDirectory
	default:
		if it.HasTime() {
			m[KeyModified] = it.Modified.UTC().Format(time.RFC3339Nano)
		}
		if it.Sparse {
			m[KeySparse] = sparse
		}
	}
	m[KeyMode] = fmt.Sprintf("%04o", it.Mode.Perm())
	return m
}

// ItemFromObject reverses ObjectName and Metadata. name is the object's name without the
// prefix. It returns InvalidArgument for a name that would lie outside the folder, and
// for invalid metadata.
func ItemFromObject(name string, size int64, metadata map[string]string) (Item, error) {
	it := Item{Path: strings.TrimSuffix(name, "/"), Size: size}
	local, err := filepath.Localize(it.Path)
	if err != nil || path.Clean(it.Path) != it.Path || local == "." {
		return Item{}, protocol.Errorf(protocol.InvalidArgument, "the name %s is not a path below a folder", protocol.Quote(name))
	}
	switch metadata[KeyType] {
	case "":
		if size == 0 && strings.HasSuffix(name, "/") { // as S3 clients mark a folder
			it.Type = fs.ModeDir
		}
	case TypeSymlink:
		it.Type = fs.ModeSymlink
	case TypeDirectory:
		it.Type = fs.ModeDir
	default:
		return Item{}, protocol.Errorf(protocol.Unsupported, "%s is %s %s, which this release does not know; upgrade ashlar",
			protocol.Quote(name), KeyType, protocol.Quote(metadata[KeyType]))
	}
	if strings.HasSuffix(name, "/") != (it.Type == fs.ModeDir) {
		return Item{}, protocol.Errorf(protocol.InvalidArgument, "the name %s must end in \"/\" if and only if it is a folder", protocol.Quote(name))
	}
	if text, ok := metadata[KeyMode]; ok {
		mode, err := strconv.ParseUint(text, 8, 32)
		if err != nil || mode > 0o777 {
			return Item{}, protocol.Errorf(protocol.InvalidArgument, "%s of %s is %s, not permission bits", KeyMode, protocol.Quote(name), protocol.Quote(text))
		}
		it.Mode, it.HasMode = fs.FileMode(mode), true
	}
	if text, ok := metadata[KeyModified]; ok {
		if it.Modified, err = time.Parse(time.RFC3339Nano, text); err != nil {
			return Item{}, protocol.Errorf(protocol.InvalidArgument, "%s of %s: %w", KeyModified, protocol.Quote(name), err)
		}
	} else {
		it.Modified = parseRcloneTime(metadata[KeyRcloneTime])
	}
	it.Sparse = metadata[KeySparse] == sparse
	return it, nil
}
