package serve

import (
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
)

// refuseRange rejects a --dir with a range such as {1...4}, which the command would create as a literal folder name. An
// existing data folder of that name is accepted.
func refuseRange(dir string) error {
	if cmdutil.RangePattern.MatchString(dir) && !disks.HasStore(dir) {
		return protocol.Errorf(protocol.InvalidArgument, "--dir must be one folder, but %s is a range; name one of its folders", protocol.Quote(dir))
	}
	return nil
}

// refuseVerb rejects `ashlar server start`, which would create a store in a folder of that name. A folder that exists
// is accepted.
func refuseVerb(first string) error {
	if slices.Contains([]string{"start", "stop", "restart", "status"}, first) && !mayBeMountPoint(first) {
		return protocol.Errorf(protocol.InvalidArgument,
			"`ashlar server` takes data folders, and has no command %[1]s; run `ashlar server DIR` to start, Ctrl-C to stop, and `ashlar status` for the state. For a folder of that name, write ./%[1]s", first)
	}
	return nil
}

// refuseAddresses rejects `ashlar server data :9000`, which would take the address for a second disk. A folder that exists
// is accepted.
func refuseAddresses(args []string) error {
	for _, arg := range args {
		_, port, _ := net.SplitHostPort(arg)
		if isNumber(port) && !strings.ContainsAny(arg, `/\`) && !mayBeMountPoint(arg) {
			return protocol.Errorf(protocol.InvalidArgument,
				"`ashlar server` takes data folders, and %[1]s looks like an address; write --s3-listen %[1]s. For a folder of that name, write ./%[1]s", arg)
		}
	}
	return nil
}

func warnOfLiteralRanges(log *slog.Logger, dirs []store.Dir) {
	for _, dir := range dirs {
		if cmdutil.RangePattern.MatchString(dir.Path) {
			log.Warn("a range is not expanded, because a folder with that literal name has a store; to use the disks, rename that folder, and name both it and the range",
				"folder", dir.Path)
		}
	}
}

// refuseVanishedStore refuses to initialize the folders that a range such as disk{1...4} expands to, if a data folder
// with that literal name may merely be unmounted. dirs are the expanded args. wasDisk reports whether a folder may have
// held data.
func refuseVanishedStore(args []string, dirs []store.Dir, format bool, wasDisk func(string) bool) error {
	if format {
		return nil
	}
	for _, name := range args {
		if at := strings.LastIndex(name, "="); at >= 0 {
			name = name[:at]
		}
		if cmdutil.RangePattern.MatchString(name) && wasDisk(name) && !disks.HasAnyStore(pathsOf(dirs)) {
			return protocol.Errorf(protocol.InvalidArgument,
				"a folder with the literal name %s may have had a store, and has none now; mount its disk. To begin a new store in the folders of that range, start once with --format",
				protocol.Quote(name))
		}
	}
	return nil
}

// mayBeMountPoint reports whether path is a directory. A blockserver has no other evidence of a former disk,
// because it keeps no record outside its folders.
func mayBeMountPoint(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func pathsOf(dirs []store.Dir) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, dir.Path)
	}
	return paths
}
