package localfs

import (
	"io/fs"
	"strings"
	"time"
)

// precision is how much of a file's mode and time a system keeps.
type precision struct {
	// kept are the permission bits that the operating system stores. invented are bits that it reports for every file,
	// and that would make a copy on Unix accessible to all users.
	kept, invented fs.FileMode
	// tick is the timestamp granularity.
	tick time.Duration
}

// ownerWrite is the one permission bit that Windows keeps, as the read-only attribute.
const ownerWrite fs.FileMode = 0o200

var (
	unixPrecision    = precision{kept: fs.ModePerm, tick: time.Nanosecond}
	windowsPrecision = precision{kept: ownerWrite, invented: 0o022, tick: 100 * time.Nanosecond}
)

func (p precision) modeOf(reported fs.FileMode) fs.FileMode { return reported.Perm() &^ p.invented }

func (p precision) isSameMode(a, b fs.FileMode) bool { return a&p.kept == b&p.kept }

func (p precision) isSameTime(a, b time.Time) bool {
	return a.Truncate(p.tick).Equal(b.Truncate(p.tick))
}

// foldWindowsName returns the same text for paths that Windows takes for the same: it
// ignores case, and dots and spaces at the end of each part.
func foldWindowsName(local string) string {
	parts := strings.Split(strings.ToUpper(local), `\`)
	for i, part := range parts {
		parts[i] = strings.TrimRight(part, ". ")
	}
	return strings.Join(parts, `\`)
}
