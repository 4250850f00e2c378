package identities

import "strings"

// standbyPrefix contains a space, so the prefixed id of an identity cannot collide with an access key id.
const standbyPrefix = "identity "

// StandbyID returns the id under which an identity is stored among a replication target's inactive access keys, and
// among the revoked keys.
func StandbyID(id string) string { return standbyPrefix + id }

// FromStandbyID returns the id of the identity, or "" if standbyID is that of a key.
func FromStandbyID(standbyID string) string {
	if id, found := strings.CutPrefix(standbyID, standbyPrefix); found && KindOfID(id) != 0 {
		return id
	}
	return ""
}

// ExportedToFiles marks the audit row of a key's secret that `ashlar export` has read, and not a second site.
const ExportedToFiles = "for an export"
