package protocol

import "strings"

// CheckSnapshotName accepts a letter, followed by letters, digits, dots, hyphens and underscores. So no name
// looks like a date or a version.
func CheckSnapshotName(name string) error {
	isLetter := func(c rune) bool { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
	isOther := func(c rune) bool { return !isLetter(c) && !strings.ContainsRune("0123456789.-_", c) }
	if name == "" || len(name) > MaxSnapshotName || !isLetter(rune(name[0])) || strings.ContainsFunc(name, isOther) {
		return Errorf(InvalidArgument, "%s is not a valid snapshot name: begin with a letter, and use up to %d letters, digits, dots, hyphens and underscores",
			Quote(name), MaxSnapshotName)
	}
	return nil
}

// AttributeHistoryLevel is the feature level from which old tags and ACLs are kept.
const AttributeHistoryLevel = 11
