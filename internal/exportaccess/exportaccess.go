// Package exportaccess is how `ashlar export` marks its requests, so that bucket policies do not apply to them. The mark
// travels in the place of a gateway's delegation, and names the export's snapshot. Metaservers honor it for operators,
// from feature level 6 on; earlier releases refuse it.
package exportaccess

import (
	"context"
	"errors"
	"regexp"
	"strings"
)

// Level is the feature level that a Mark needs.
const Level = 6

// format follows the format numbers of access.Delegation.
const format = "\x03"

var snapshotPattern = regexp.MustCompile(`^export-[0-9a-f]{8}-[0-9a-f]{8}$`)

// IsSnapshotName reports whether name has the form of an export's temporary snapshot.
func IsSnapshotName(name string) bool { return snapshotPattern.MatchString(name) }

// Mark is a client.Delegate. Its value is the name of the export's snapshots.
type Mark string

// Delegation returns the wire format.
func (m Mark) Delegation() []byte { return []byte(format + m) }

// RenewTicket always fails.
func (Mark) RenewTicket(context.Context) error { return errors.New("an export has no ticket to renew") }

// Parse returns the snapshot name in an encoded Mark, or "" for any other delegation.
func Parse(delegation string) (snapshot string) {
	if name, found := strings.CutPrefix(delegation, format); found && IsSnapshotName(name) {
		return name
	}
	return ""
}
