// Package exportaccess is how `ashlar export` marks its requests, so that bucket policies do not apply to them. The mark
// travels in the place of a gateway's delegation, and names the export's snapshot. Metaservers honor it for operators.
package exportaccess

import "strings"

// Level is the feature level from which the state treats an export's snapshots specially.
const Level = 6

// format follows the format numbers of access.Delegation.
const format = "\x03"

// IsSnapshotName reports whether name has the form of an export's temporary snapshot.
func IsSnapshotName(name string) bool {
	isID := func(id string) bool { return len(id) == 8 && strings.Trim(id, "0123456789abcdef") == "" }
	parts := strings.Split(name, "-")
	return len(parts) == 3 && parts[0] == "export" && isID(parts[1]) && isID(parts[2])
}

// Mark returns the delegation of the export whose snapshots have this name.
func Mark(snapshot string) []byte { return []byte(format + snapshot) }

// Parse returns the snapshot name in a Mark, or "" for any other delegation.
func Parse(delegation string) (snapshot string) {
	if name, found := strings.CutPrefix(delegation, format); found && IsSnapshotName(name) {
		return name
	}
	return ""
}
