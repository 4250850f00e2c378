package s3

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// S3 keeps every slash of a name. If a name begins with a slash, MinIO drops that one and all repeated ones, so its
// applications say /a//b for a/b. Where the gateway follows MinIO, it resolves such a name once, before it authorizes
// the request. So policies, locks and events all see the name that is really used.
//
// The SDK or an earlier release may have stored an object under the long name. That name then means this object for as
// long as it has a version or a delete marker. So the object can be read, renamed and deleted, and a client that has
// listed it does not hit the one with the short name.

// shortenName returns the name under which MinIO stores an object. A name that MinIO refuses stays as it is.
func shortenName(name string) string {
	if !strings.HasPrefix(name, "/") {
		return name
	}
	short := strings.Join(strings.FieldsFunc(name, func(c rune) bool { return c == '/' }), "/")
	if short != "" && strings.HasSuffix(name, "/") {
		short += "/"
	}
	return cmp.Or(short, name)
}

// resolveNames decides which objects the request means. h holds its headers, or the fields of a form.
func (q *request) resolveNames(h http.Header) error {
	if q.isLikeMinIO && shortenName(q.name) != q.name {
		name, err := q.chooseEarly(h, q.asAction(), q.name, shortenName(q.name))
		if err != nil {
			return err
		}
		q.name = name
	}
	if len(q.name) > protocol.MaxNameLength {
		return refuse("KeyTooLongError", "the name of an object must be at most 1024 bytes long")
	}
	if q.isLikeMinIO && strings.HasSuffix(q.operation.at.sub, copySource) {
		return q.resolveCopySource()
	}
	return nil
}

// chooseEarly is chooseName for a request that is not authorized yet.
func (q *request) chooseEarly(h http.Header, r access.Request, names ...string) (string, error) {
	ctx := q.ctx()
	defer func() { q.delegate, *q.http = nil, *q.http.WithContext(ctx) }() // authorize delegates with the chosen names.
	if err := q.delegateToClient(h); err != nil {
		return "", err
	}
	return q.chooseName(r, names...)
}

// chooseName returns the first of the names that is in use for r, or else the last one.
func (q *request) chooseName(r access.Request, names ...string) (string, error) {
	last := names[len(names)-1]
	for _, r.Name = range names[:slices.Index(names, last)] {
		if isInUse, err := q.isNameInUse(r); err != nil || isInUse {
			return r.Name, err
		}
	}
	return last, nil
}

// isNameInUse reports whether an object has exactly the name in r, or for a step of a multipart upload, whether that
// upload has. It asks on behalf of the client, so an object that the client may not use is neither revealed nor chosen.
func (q *request) isNameInUse(r access.Request) (bool, error) {
	if protocol.CheckName(r.Name) != nil {
		return false, nil
	}
	ctx, err := q.serving(r)
	if err != nil {
		return false, err
	}
	if isTarget := r.Action == q.operation.action; isTarget && r.Name == q.name && q.query.Has("uploadId") {
		_, _, err = q.findUpload(ctx)
	} else {
		_, err = q.gateway.client.Stat(ctx, r.Bucket, r.Name)
	}
	if _, isMarker := errors.AsType[*client.DeleteMarkerError](err); err == nil || isMarker {
		return true, nil
	}
	if status := statusOf(asS3(err)); status == http.StatusNotFound || status == http.StatusForbidden {
		return false, nil
	}
	return false, err
}

// resolveDeleted resolves the names in the body of DeleteObjects.
func (q *request) resolveDeleted(objects []wantedObject) error {
	var lookups errgroup.Group
	lookups.SetLimit(maxLookups)
	for i, o := range objects {
		if !q.isLikeMinIO || shortenName(o.Key) == o.Key {
			continue
		}
		r := access.Request{Action: access.DeleteObject, Bucket: q.bucket, Name: o.Key}
		if checkVersionID(q.row, o.VersionId) == nil {
			r.VersionID = idIn(q.row, o.VersionId)
		}
		lookups.Go(func() (err error) {
			objects[i].Key, err = q.chooseName(r, o.Key, shortenName(o.Key))
			return err
		})
	}
	return lookups.Wait()
}

// resolveCopySource rewrites the header of a copy, so that parseCopySource finds in it the object that MinIO would.
// MinIO also takes a whole URL and an unescaped %, and reads + as itself. If no object has that name, + is a space as in S3.
func (q *request) resolveCopySource() error {
	path, version, hasVersion := strings.Cut(first(q.http.Header, copySource), "?versionId=")
	if scheme, rest, _ := strings.Cut(path, "://"); scheme == "http" || scheme == "https" {
		_, path, _ = strings.Cut(rest, "/")
	}
	withPlus, err := url.PathUnescape(path)
	withSpace, _ := url.QueryUnescape(path)
	if err != nil {
		withPlus, withSpace = path, path
	}
	bucket, name, _ := strings.Cut(strings.TrimPrefix(withPlus, "/"), "/")
	_, fallback, _ := strings.Cut(strings.TrimPrefix(withSpace, "/"), "/")
	if name == "" || checkOpenBucket(bucket) != nil {
		return nil // The operation refuses it.
	}
	names := slices.Compact([]string{name, shortenName(name), fallback, shortenName(fallback)})
	chosen, err := q.chooseEarly(q.http.Header, access.Request{Action: access.GetObject, Bucket: bucket}, names...)
	if err != nil {
		return err
	}
	source := bucket + "/" + url.QueryEscape(chosen)
	if hasVersion {
		source += "?versionId=" + version
	}
	q.http.Header.Set(copySource, source) // adaptToMinIO has made a copy of the headers.
	return nil
}
