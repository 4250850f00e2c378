// Package location decides whether an argument is a local path or a name in the cluster.
//
// A name in the cluster is BUCKET/KEY, or ashlar://BUCKET/KEY to be explicit. A local
// path is explicit when it begins with "/", "./" or "../", or is ".", ".." or "-". On
// Windows, "\" counts as "/" there, and a path that begins with a drive is explicit too. A copy
// has two places, and at least one of them is in the cluster. If neither is explicit,
// [FindWay] looks at what exists. It refuses the copy if several directions are possible.
//
// Invariants. The meaning of an explicitly local or remote argument never depends on which files or objects exist. A
// copy never changes its direction because a file or an object has appeared.
package location

import (
	"errors"
	"os"
	"runtime"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Scheme begins an explicit name in the cluster.
const Scheme = "ashlar://"

// Object is a name in the cluster. Key is empty for a whole bucket, and may end
// in "/" for a prefix.
type Object struct {
	Bucket, Key string
}

// String prints BUCKET/KEY.
func (o Object) String() string { return o.Bucket + "/" + o.Key }

// Below returns the name prefix of all objects in the folder o. It is empty for a whole bucket.
func (o Object) Below() string {
	if o.Key == "" {
		return ""
	}
	return strings.TrimSuffix(o.Key, "/") + "/"
}

// ParseObject reads BUCKET/KEY, with or without the scheme. It returns InvalidArgument if
// the key is missing or not a valid name.
func ParseObject(s string) (Object, error) {
	o, err := ParsePrefix(s)
	if err != nil {
		return Object{}, err
	}
	if o.Key == "" {
		return Object{}, protocol.Errorf(protocol.InvalidArgument, "%s is only a bucket; write BUCKET/KEY. cp, mv and rm take all of it with -r",
			protocol.Quote(s))
	}
	return o, protocol.CheckName(o.Key)
}

// ParsePrefix reads BUCKET, BUCKET/ or BUCKET/KEY, with or without the scheme.
func ParsePrefix(s string) (Object, error) {
	if IsLocal(s) {
		return Object{}, protocol.Errorf(protocol.InvalidArgument,
			"%s is not a name in the cluster; such a name must begin with a bucket, as in docs/notes.txt", protocol.Quote(s))
	}
	if err := refuseS3(s); err != nil {
		return Object{}, err
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(s, Scheme), "/")
	if _, name, hasRemote := strings.Cut(bucket, ":"); hasRemote && protocol.CheckBucket(name) == nil { // as in rclone
		return Object{}, protocol.Errorf(protocol.InvalidArgument, "%s begins with the name of a remote, which Ashlar does not have; write %s",
			protocol.Quote(s), protocol.Quote(Scheme+strings.TrimSuffix(name+"/"+key, "/")))
	}
	if err := protocol.CheckBucket(bucket); err != nil {
		return Object{}, err
	}
	return Object{bucket, key}, protocol.CheckPrefix(key)
}

// refuseS3 rejects an s3:// URL, which would otherwise be taken as a local path and create a folder named "s3:".
func refuseS3(s string) error {
	if name, found := strings.CutPrefix(s, "s3://"); found {
		return protocol.Errorf(protocol.InvalidArgument, "%s is a name for S3 clients; write %s", protocol.Quote(s), protocol.Quote(Scheme+name))
	}
	return nil
}

// IsLocal reports whether s can only be a local path.
func IsLocal(s string) bool { return isLocalOn(runtime.GOOS, s) }

func isLocalOn(goos, s string) bool {
	if goos == "windows" {
		if len(s) >= 2 && s[1] == ':' { // a drive; no bucket has a colon
			return true
		}
		s = strings.ReplaceAll(s, `\`, "/")
	}
	if s == "-" || s == "." || s == ".." {
		return true
	}
	return strings.HasPrefix(s, "/") || strings.HasPrefix(s, "./") || strings.HasPrefix(s, "../")
}

// IsRemote reports whether s can only be a name in the cluster.
func IsRemote(s string) bool { return strings.HasPrefix(s, Scheme) }

// Way is the direction of a copy.
type Way int

// The directions of a copy: upload, download, and within the cluster.
const (
	Up Way = iota
	Down
	Within
)

// FindWay returns the direction of a copy. It returns InvalidArgument if both places are local, or if several
// directions are possible. isTree allows from to be a whole bucket. has reports whether the cluster has something at a
// place; FindWay calls it only if neither place is explicit. The scheme is optional because it is long to type, and put
// and get need none.
func FindWay(from, to string, isTree bool, has func(Object) (bool, error)) (Way, error) {
	if err := errors.Join(refuseS3(from), refuseS3(to)); err != nil {
		return Down, err
	}
	switch {
	case IsLocal(from) && IsLocal(to):
		return Down, protocol.Errorf(protocol.InvalidArgument, "both %s and %s are local; write one as BUCKET/KEY", protocol.Quote(from), protocol.Quote(to))
	case IsRemote(from) && IsRemote(to):
		return Within, nil
	case IsLocal(from) || IsRemote(to):
		return Up, nil
	case IsLocal(to) || IsRemote(from):
		return Down, nil
	}
	source, noSource := ParseObject(from)
	if isTree {
		source, noSource = ParsePrefix(from)
	}
	target, noTarget := ParsePrefix(to)
	switch {
	case noSource != nil && noTarget != nil && existsHere(from):
		return Up, noTarget
	case noSource != nil && noTarget != nil:
		return Down, protocol.Errorf(protocol.InvalidArgument, "neither %s nor %s is a name in the cluster; write one as BUCKET/KEY",
			protocol.Quote(from), protocol.Quote(to))
	case noSource != nil:
		return Up, nil
	case noTarget != nil:
		return Down, nil
	}
	folder, _, _ := strings.Cut(to, "/")
	isFolder := existsHere(folder)
	if existsHere(from) {
		found, err := has(source)
		if err == nil && found && !isFolder {
			// The source names both a local file and something in the cluster. But if the destination begins with an
			// existing bucket, and not with a local folder, this must be an upload.
			found, err = hasNothing(has, target.Bucket)
		}
		if err == nil && found {
			err = errAmbiguous(from, "exists both on this machine and in the cluster")
		}
		return Up, err
	}
	// The source does not exist locally, so this is a download or a copy within the cluster. Treat the destination as a
	// local path only if it begins with a local folder and no bucket has that name.
	if target.Key != "" {
		clear, err := false, error(nil)
		if isFolder {
			clear, err = hasNothing(has, target.Bucket)
		}
		if err == nil && !clear {
			err = errAmbiguous(to, "can be a path on this machine or a name in the cluster, and "+protocol.Quote(from)+
				" is not on this machine; to copy within the cluster, begin both with "+Scheme+"; otherwise")
		}
		return Down, err
	}
	found, err := has(target)
	if err == nil && found {
		err = errAmbiguous(to, "can be a path on this machine or the bucket of that name")
	}
	return Down, err
}

func existsHere(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// hasNothing reports whether a bucket is empty.
func hasNothing(has func(Object) (bool, error), bucket string) (bool, error) {
	found, err := has(Object{Bucket: bucket})
	return !found, err
}

func errAmbiguous(place, why string) error {
	return protocol.Errorf(protocol.InvalidArgument, "%s %s: write %s or %s",
		protocol.Quote(place), why, protocol.Quote("./"+place), protocol.Quote(Scheme+place))
}

// CheckPath refuses keys that are not valid as a path below a folder.
func CheckPath(key string) error {
	for part := range strings.SplitSeq(key, "/") {
		if part == "" || part == "." || part == ".." {
			return protocol.Errorf(protocol.InvalidArgument, "the name must not contain the path segment %s", protocol.Quote(part))
		}
	}
	return nil
}
