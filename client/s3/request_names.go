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
// long as it has a version or a delete marker, and the short name afterwards. Clients repeat requests, so a deletion is
// refused if its repetition would delete the object with the short name (checkRepeatable).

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
// upload has. It asks on behalf of the client, so a read does not reveal an object that the client may not use. A write
// must be refused for such an object, and not change another one instead.
func (q *request) isNameInUse(r access.Request) (bool, error) {
	if protocol.CheckName(r.Name) != nil {
		return false, nil
	}
	if isTarget := r.Action == q.operation.action; isTarget && r.Name == q.name && q.query.Has("uploadId") {
		_, _, err := q.findUpload(asGateway(q.ctx()))
		return isFound(err)
	}
	ctx, err := q.serving(r)
	if err != nil {
		return false, err
	}
	_, err = q.gateway.client.Stat(ctx, r.Bucket, r.Name)
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead
	if !isRead && errors.Is(err, client.ErrUnauthorized) {
		return q.isForbiddenNameInUse(r.Bucket, r.Name)
	}
	return isFound(err)
}

// isForbiddenNameInUse looks for an object that the client may not use. It lists, because a Deny for everybody also
// keeps the gateway from the object. A gateway without operator rights finds only what the client can list.
func (q *request) isForbiddenNameInUse(bucket, name string) (bool, error) {
	rights, err := q.gateway.privileges.find(asGateway(q.ctx()), q.gateway.client)
	if err != nil {
		return false, err
	}
	ctx := asGateway(q.ctx())
	if !rights.isOperator {
		ctx, err = q.serving(access.Request{Action: access.ListBucket, Bucket: bucket, Name: name})
	}
	if err != nil {
		return false, err
	}
	for e, err := range q.gateway.client.List(ctx, bucket, client.WithPrefix(name), client.WithPageSize(1)) {
		if err != nil {
			return isFound(err)
		}
		return e.Name == name, nil
	}
	return false, nil
}

// isFound interprets the error of a lookup. A delete marker counts as found, and a refusal does not.
func isFound(err error) (bool, error) {
	if _, isMarker := errors.AsType[*client.DeleteMarkerError](err); err == nil || isMarker {
		return true, nil
	}
	if status := statusOf(asS3(err)); status == http.StatusNotFound || status == http.StatusForbidden {
		return false, nil
	}
	return false, err
}

// checkRepeatable refuses to delete an object with a long name if the same request, sent again, would delete the one
// with the short name. That may be the only other copy, as after `aws s3 mv`.
func (q *request) checkRepeatable(r access.Request, facts ...access.Fact) error {
	short := r
	short.Name = shortenName(r.Name)
	if !q.isLikeMinIO || short.Name == r.Name {
		return nil
	}
	if err := q.freshRow(); err != nil {
		return err
	}
	if r.VersionID == "" && hasVersioning(q.row) { // The delete marker keeps the long name in use.
		return nil
	}
	ctx, err := q.serving(short, facts...)
	if err != nil {
		return err
	}
	_, err = q.gateway.client.Stat(ctx, short.Bucket, short.Name, client.WithVersionID(short.VersionID))
	if isInUse, err := isFound(err); !isInUse {
		return err
	}
	if err := q.decideInstead(r); err != nil {
		return err
	}
	return refuse("OperationAborted", "the bucket has both "+protocol.Quote(r.Name)+" and "+protocol.Quote(short.Name)+
		", and a retry of this request would delete the second one too; use `ashlar rm` or `ashlar mv` for the first")
}

// resolveDeleted resolves the names in the body of DeleteObjects. refusals has the result of checkRepeatable for each.
func (q *request) resolveDeleted(objects []wantedObject) (refusals []error, err error) {
	refusals = make([]error, len(objects))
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
		var facts []access.Fact
		if o.ETag != "" {
			facts = []access.Fact{{Key: access.KeyIfMatch, Value: o.ETag}}
		}
		lookups.Go(func() (err error) {
			if r.Name, err = q.chooseName(r, o.Key, shortenName(o.Key)); err != nil {
				return err
			}
			objects[i].Key = r.Name
			refusals[i] = q.checkRepeatable(r, facts...)
			return nil
		})
	}
	return refusals, lookups.Wait()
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
	chosen, err := q.chooseEarly(q.http.Header, access.Request{Action: access.GetObject, Bucket: bucket, VersionID: version}, names...)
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
