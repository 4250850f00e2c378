// Package exportrecord is the format in which a cluster remembers the last complete export to each target. A record is
// an empty object in protocol.GatewayBucket with a pb.LastExport in its metadata, so it needs no feature level.
package exportrecord

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// Prefix begins the names of the records.
	Prefix = "last-export/"
	// Key is the metadata key of this format.
	Key = "record1"
	// MaxTargets bounds the records of a cluster.
	MaxTargets = 1000
	// reportFor is half of the default retention period.
	reportFor = 15 * 24 * time.Hour
)

// IsRecent reports whether damage or a shrunk bucket that a run has noticed at this time is still reported.
func IsRecent(unixMs int64, now time.Time) bool { return now.Sub(time.UnixMilli(unixMs)) < reportFor }

// Name returns the name of a target's record.
func Name(target string) string { return fmt.Sprintf("%s%x", Prefix, sha256.Sum256([]byte(target))) }

// Encode returns the value for Key.
func Encode(e *pb.LastExport) (string, error) {
	encoded, err := e.MarshalVT()
	return base64.StdEncoding.EncodeToString(encoded), err
}

// Decode returns nil unless value is a valid record for the object with this name.
func Decode(name, value string) *pb.LastExport {
	e := &pb.LastExport{}
	encoded, err := base64.StdEncoding.DecodeString(value)
	if err != nil || e.UnmarshalVT(encoded) != nil || Name(e.GetTarget()) != name || !utf8.ValidString(e.GetTarget()) {
		return nil
	}
	return e
}
