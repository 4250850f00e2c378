package cmdutil

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
)

// maxRangeFolders is the maximum number of folders that one pattern such as disk{1...4} may expand to.
const maxRangeFolders = 1024

var (
	// RangePattern matches MinIO's {1...4}, and the shell's {1..4}, which systemd and containers do not expand.
	RangePattern  = regexp.MustCompile(`\{([^{}./]*)(?:\.{2,}|…)([^{}/]*)\}`)
	letterPattern = regexp.MustCompile(`^([a-z] [a-z]|[A-Z] [A-Z])$`)
)

// ExpandFolders expands ranges such as {1...4} in the names of data folders. A name is not expanded if a
// folder with that literal name holds Ashlar data.
func ExpandFolders(names ...string) (folders []string, err error) {
	for _, name := range names {
		// A plain name needs no look at its disk, which may hang.
		if isPlain := !strings.ContainsAny(name, "{}") && !strings.Contains(name, "://"); isPlain || disks.HasStore(name) {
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
	between := RangePattern.Split(name, -1)
	if slices.ContainsFunc(between, func(s string) bool { return strings.ContainsAny(s, "{}") && strings.Contains(s, "...") }) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s has an incomplete range; write it as in /mnt/disk{1...4}", protocol.Quote(name))
	}
	names := between[:1]
	for i, found := range RangePattern.FindAllStringSubmatch(name, -1) {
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
