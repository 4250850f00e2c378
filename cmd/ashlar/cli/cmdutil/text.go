package cmdutil

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// TextOrDash makes text safe for a table. Empty text becomes "-".
func TextOrDash(input string) string {
	if strings.TrimSpace(input) == "" {
		return "-"
	}
	return text.SafeName(input)
}

// YesNo formats b for a table.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// TimeText formats a time as RFC 3339 in UTC. Zero becomes "-".
func TimeText(unixMs int64) string {
	if unixMs == 0 {
		return "-"
	}
	return time.UnixMilli(unixMs).UTC().Format(time.RFC3339)
}

// NumberText formats n in decimal.
func NumberText(n uint64) string { return strconv.FormatUint(n, 10) }

// OwnerText formats an owner for the terminal. An empty owner is the default owner.
func OwnerText(owner string) string { return text.SafeName(cmp.Or(owner, protocol.DefaultOwner)) }

// NoncurrentText returns the suffix for the object count in the status, if there are noncurrent versions.
func NoncurrentText(n report.Counters) string {
	if n.NoncurrentObjects+n.DeleteMarkers == 0 {
		return ""
	}
	return "; " + text.Count(n.NoncurrentObjects, "noncurrent version") + ", " +
		text.Size(n.NoncurrentLogicalBytes) + "; " + text.Count(n.DeleteMarkers, "delete marker")
}
