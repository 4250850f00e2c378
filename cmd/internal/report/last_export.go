package report

import (
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LastExport is the last complete export to one target.
type LastExport struct {
	Target string `json:"target"`
	// StartedUnixMs is 0 until the first run is complete.
	StartedUnixMs int64 `json:"started_unix_ms"`
	// EveryMs is the expected time between two runs. It is absent if they are not regular.
	EveryMs   int64  `json:"every_ms,omitempty"`
	Buckets   uint64 `json:"buckets"`
	Versions  uint64 `json:"versions"`
	Bytes     uint64 `json:"bytes"`
	Encrypted bool   `json:"encrypted"`
}

func lastExportsOf(all []*pb.LastExport) (out []LastExport) {
	for _, e := range all {
		out = append(out, LastExport{e.GetTarget(), e.GetStartedUnixMs(), e.GetEveryMs(), e.GetBuckets(), e.GetVersions(), e.GetBytes(), e.GetEncrypted()})
	}
	return out
}

// Text describes the export in one line.
func (e LastExport) Text(now time.Time) string {
	if e.StartedUnixMs == 0 {
		return "to " + text.SafeName(e.Target) + ": no run is complete yet"
	}
	line := fmt.Sprintf("to %s: %s old, %s, %s",
		text.SafeName(e.Target), text.Age(max(now.Sub(time.UnixMilli(e.StartedUnixMs)), 0)), text.Count(e.Buckets, "bucket"), text.Size(e.Bytes))
	if e.Encrypted {
		line += ", encrypted"
	}
	return line
}
