// Package pointintime lets a request read a bucket at a time from its object versions.
//
// A snapshot or the trash keeps a bucket as of a log version. Object versions cannot, because imported ones have old dates
// and new log versions. So a time takes the place of the log version, in generation 0, which no log has. Every request that
// reads the past can then name it.
//
//	0.SECOND           the object versions whose dates are before that Unix second, if none is missing
//	0.(10¹² + SECOND)  those that are left
package pointintime

import (
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Level is the feature level from which the log records missing versions, and its commands accept a Time.
const Level = 8

// IncompletePrefix is what a user writes before a time to accept that versions are missing.
const IncompletePrefix = "incomplete:"

// incomplete is above every second up to the year 9999.
const incomplete = 1_000_000_000_000

// Time is the start of a second.
type Time struct {
	Second            int64
	AcceptsIncomplete bool
}

// At returns the second that contains a Unix time in milliseconds, or the nearest one that a Version can express.
func At(unixMs int64) Time { return Time{Second: min(max(unixMs/1000, 1), incomplete-1)} }

// Parse is the reverse of Time.Version. It reports false for a real log version.
func Parse(v protocol.Version) (Time, bool) {
	if v.Generation != 0 || v.Counter%incomplete == 0 || v.Counter >= 2*incomplete {
		return Time{}, false
	}
	return Time{int64(v.Counter % incomplete), v.Counter > incomplete}, true
}

// Is reports whether v stands for a time.
func Is(v protocol.Version) bool {
	_, ok := Parse(v)
	return ok
}

// Version returns what a request names in the place of a log version.
func (t Time) Version() protocol.Version {
	if t.AcceptsIncomplete {
		return protocol.Version{Counter: incomplete + uint64(t.Second)}
	}
	return protocol.Version{Counter: uint64(t.Second)}
}

// String returns t as one word that commands accept.
func (t Time) String() string {
	word := time.Unix(t.Second, 0).UTC().Format(time.RFC3339)
	if t.AcceptsIncomplete {
		return IncompletePrefix + word
	}
	return word
}
