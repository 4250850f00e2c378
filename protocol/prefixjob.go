package protocol

import "strings"

// The kinds of jobs that work on all objects of a prefix.
const (
	JobDelete = "delete"
	JobCopy   = "copy"
	JobMove   = "move"
	// JobRestore restores objects to their state at an earlier point in time.
	JobRestore = "restore"
	// JobUndo is a restore that takes back only the changes of some senders.
	JobUndo = "undo"
	// JobFork fills a new bucket with the objects of another.
	JobFork = "fork"
)

// JobLifecycle is the kind of the leader's scan of a bucket for its lifecycle rules. The job's id is this kind,
// followed by the bucket.
const JobLifecycle = "lifecycle"

// IsPrefixJob reports whether jobs of this kind work on the objects of a prefix.
func IsPrefixJob(kind string) bool {
	return kind == JobDelete || kind == JobCopy || kind == JobMove || kind == JobRestore || kind == JobUndo || kind == JobFork
}

// CopyJobKind returns JobMove or JobCopy.
func CopyJobKind(moves bool) string {
	if moves {
		return JobMove
	}
	return JobCopy
}

// PrefixJobID returns the id by which people know the job that began at a version, such as
// "delete-1.77".
func PrefixJobID(kind string, begun Version) string { return kind + "-" + begun.String() }

// ParsePrefixJobID is the reverse of PrefixJobID; ok is false for any other text.
func ParsePrefixJobID(id string) (kind string, begun Version, ok bool) {
	kind, text, _ := strings.Cut(id, "-")
	begun, err := ParseVersion(text)
	return kind, begun, IsPrefixJob(kind) && err == nil && !begun.IsZero()
}
