package serve

import (
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/protocol"
)

func bindRaftLog(flags *pflag.FlagSet, kind *string, byDefault string) {
	flags.StringVar(kind, "raft-log", byDefault, "`kind` of the Raft log: database, or segments, which is faster; an existing log moves into segments, but not back")
}

func parseRaftLog(kind string) (inSegments bool, err error) {
	if kind != "database" && kind != "segments" {
		return false, protocol.Errorf(protocol.InvalidArgument, "--raft-log must be database or segments, not %s", protocol.Quote(kind))
	}
	return kind == "segments", nil
}
