// Package slashes says what a name that begins with a slash means to the S3 clients of a bucket.
//
// S3 keeps every slash. If a name begins with one, MinIO drops that slash and all repeated ones, so its applications say
// /a//b for a/b. Here, /a//b is the long name, and a/b the short one.
//
// The first gateway that serves a long name records its own rule for the bucket, and all gateways then follow the
// record, whatever their flags are. The record is an empty object in protocol.GatewayBucket, so it needs no feature level.
// The metaservers give the record to every copy of the bucket.
package slashes

import (
	"cmp"
	"strings"
)

const (
	// RecordPrefix and the name of a bucket are the name of its record.
	RecordPrefix = "slashes/"
	// RecordKey is the record's metadata key that has the Rule.
	RecordKey = "rule1"
)

// Rule says what happens to the slashes of a long name.
type Rule string

const (
	// Undecided leaves it to the gateway.
	Undecided Rule = ""
	// Kept is the rule of S3.
	Kept Rule = "kept"
	// Dropped is the rule of MinIO.
	Dropped Rule = "dropped"
	// DroppedInReads is Dropped until the first upload loses a slash.
	DroppedInReads Rule = "dropped-in-reads"
)

// IsDecided reports whether r is a rule that this release knows, other than Undecided.
func (r Rule) IsDecided() bool { return r == Kept || r == Dropped || r == DroppedInReads }

// Drops reports whether a long name can mean the short one.
func (r Rule) Drops(isLikeMinIO bool) bool {
	if r == Undecided {
		return isLikeMinIO
	}
	return r != Kept
}

// Mixed is a bucket that drops slashes, and has both long and short names.
type Mixed struct {
	Bucket string
	// Folder, if it is set, is a long one that also exists in its short form.
	Folder string
}

// Shorten returns the name under which MinIO stores an object. A name that MinIO refuses stays as it is.
func Shorten(name string) string {
	if !strings.HasPrefix(name, "/") {
		return name
	}
	short := strings.Join(strings.FieldsFunc(name, func(c rune) bool { return c == '/' }), "/")
	if short != "" && strings.HasSuffix(name, "/") {
		short += "/"
	}
	return cmp.Or(short, name)
}

// IsLong reports whether Shorten changes a name.
func IsLong(name string) bool { return strings.HasPrefix(name, "/") && strings.Trim(name, "/") != "" }

// Folders returns the folders of a name from the top down, each with its final slash. Leading slashes are no folder.
func Folders(name string) (folders []string) {
	for i := 1; i < len(name); i++ {
		if name[i] == '/' && name[i-1] != '/' {
			folders = append(folders, name[:i+1])
		}
	}
	return folders
}
