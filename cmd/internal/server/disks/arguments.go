package disks

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ParseDataDirs reads FOLDER or FOLDER=CAPACITY, and expands ranges.
func ParseDataDirs(data []string) ([]store.Dir, error) {
	if len(data) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--data is required; give it once for each disk, as in --data /srv/disk1")
	}
	var out []store.Dir
	for _, input := range data {
		folder, capacity, limited := input, "", false
		if at := strings.LastIndex(input, "="); at >= 0 {
			folder, capacity, limited = input[:at], input[at+1:], true
		}
		d := store.Dir{Path: folder}
		if limited {
			var err error
			if d.Capacity, err = text.ParseCapacity(capacity); err != nil {
				return nil, err
			}
		}
		if folder == "" {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s names no data folder; write FOLDER or FOLDER=CAPACITY", protocol.Quote(input))
		}
		paths, err := ExpandFolders(folder)
		if err != nil {
			return nil, err
		}
		for _, d.Path = range paths {
			out = append(out, d)
		}
	}
	return out, nil
}

// RefuseRange rejects a --dir with a range such as {1...4}, which the command would create as a literal folder name. An
// existing data folder of that name is accepted.
func RefuseRange(dir string) error {
	if rangePattern.MatchString(dir) && !HasStore(dir) {
		return protocol.Errorf(protocol.InvalidArgument, "--dir must be one folder, but %s is a range; name one of its folders", protocol.Quote(dir))
	}
	return nil
}

// WarnOfLiteralRanges logs each folder whose name looks like a range.
func WarnOfLiteralRanges(log *slog.Logger, dirs []store.Dir) {
	for _, dir := range dirs {
		if rangePattern.MatchString(dir.Path) {
			log.Warn("a range is not expanded, because a folder with that literal name has a store; to use the disks, rename that folder, and name both it and the range",
				"folder", dir.Path)
		}
	}
}

// RefuseVanishedStore refuses to initialize the folders that a range such as disk{1...4} expands to, if a data folder
// with that literal name may merely be unmounted. dirs are the expanded args. wasDisk reports whether a folder may have
// held data.
func RefuseVanishedStore(args []string, dirs []store.Dir, format bool, wasDisk func(string) bool) error {
	if format {
		return nil
	}
	for _, name := range args {
		if at := strings.LastIndex(name, "="); at >= 0 {
			name = name[:at]
		}
		if rangePattern.MatchString(name) && wasDisk(name) && !HasAnyStore(PathsOf(dirs)) {
			return protocol.Errorf(protocol.InvalidArgument,
				"a folder with the literal name %s may have had a store, and has none now; mount its disk. To begin a new store in the folders of that range, start once with --format",
				protocol.Quote(name))
		}
	}
	return nil
}

// MayBeMountPoint reports whether path is a directory. A blockserver has no other evidence of a former disk,
// because it keeps no record outside its folders.
func MayBeMountPoint(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// PathsOf returns the folders without their capacities.
func PathsOf(dirs []store.Dir) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, dir.Path)
	}
	return paths
}

// maxRangeFolders is the maximum number of folders that one pattern such as disk{1...4} may expand to.
const maxRangeFolders = 1024

var (
	// rangePattern matches MinIO's {1...4}, and the shell's {1..4}, which systemd and containers do not expand.
	rangePattern  = regexp.MustCompile(`\{([^{}./]*)(?:\.{2,}|…)([^{}/]*)\}`)
	letterPattern = regexp.MustCompile(`^([a-z] [a-z]|[A-Z] [A-Z])$`)
)

// ExpandFolders expands ranges such as {1...4} in the names of data folders. A name is not expanded if a
// folder with that literal name holds Ashlar data.
func ExpandFolders(names ...string) (folders []string, err error) {
	for _, name := range names {
		// A plain name needs no look at its disk, which may hang.
		if isPlain := !strings.ContainsAny(name, "{}") && !strings.Contains(name, "://"); isPlain || HasStore(name) {
			folders = append(folders, name)
			continue
		}
		if strings.HasPrefix(name, "http://") || strings.HasPrefix(name, "https://") {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"%s is a URL; name the folders of this machine. `ashlar server --peers` names the other machines", protocol.Quote(name))
		}
		expanded, err := expandRanges(name)
		if err != nil {
			return nil, err
		}
		folders = append(folders, expanded...)
	}
	return folders, nil
}

// expandRanges returns the names in the order of a shell: the last range changes fastest.
func expandRanges(name string) ([]string, error) {
	between := rangePattern.Split(name, -1)
	if slices.ContainsFunc(between, func(s string) bool { return strings.ContainsAny(s, "{}") && strings.Contains(s, "...") }) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s has an incomplete range; write it as in /mnt/disk{1...4}", protocol.Quote(name))
	}
	names := between[:1]
	for i, found := range rangePattern.FindAllStringSubmatch(name, -1) {
		first, last, format, ok := parseFolderRange(found[1], found[2])
		if !ok {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"%s in %s is not an ascending range of numbers or letters; write {1...4}, {01...12} or {a...d}", protocol.Quote(found[0]), protocol.Quote(name))
		}
		if uint64(len(names))*(last-first+1) > maxRangeFolders {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s stands for more than %d folders; name one folder on each disk",
				protocol.Quote(name), maxRangeFolders)
		}
		var longer []string
		for _, prefix := range names {
			for n := first; n <= last; n++ {
				longer = append(longer, prefix+fmt.Sprintf(format, n)+between[i+1])
			}
		}
		names = longer
	}
	return names, nil
}

// parseFolderRange parses the bounds of a range such as {01...16}. A leading zero pads all numbers to the width of the
// longer bound.
func parseFolderRange(from, to string) (first, last uint64, format string, ok bool) {
	if letterPattern.MatchString(from + " " + to) {
		return uint64(from[0]), uint64(to[0]), "%c", from <= to
	}
	first, errFirst := strconv.ParseUint(from, 10, 32)
	last, errLast := strconv.ParseUint(to, 10, 32)
	format = "%d"
	if isPadded := func(s string) bool { return len(s) > 1 && s[0] == '0' }; isPadded(from) || isPadded(to) {
		format = "%0" + strconv.Itoa(max(len(from), len(to))) + "d"
	}
	return first, last, format, errFirst == nil && errLast == nil && first <= last
}
