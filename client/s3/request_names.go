package s3

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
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
// The SDK or an earlier release may have stored an object under the long name. That name then means this object until it
// is deleted or renamed, and the short name afterwards. With a version id, it means the one that has this version.
// Clients repeat requests, so a deletion is refused if its repetition would delete the object with the short name
// (checkRepeatable).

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
	if q.isLongName(q.name) {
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

// isLongName reports whether the request could also mean a shorter form of the name.
func (q *request) isLongName(name string) bool { return q.isLikeMinIO && shortenName(name) != name }

// chooseEarly is chooseName for a request that is not authorized yet.
func (q *request) chooseEarly(h http.Header, r access.Request, names ...string) (string, error) {
	ctx := q.ctx()
	defer func() { q.delegate, *q.http = nil, *q.http.WithContext(ctx) }() // authorize delegates with the chosen names.
	if err := q.delegateToClient(h); err != nil {
		return "", err
	}
	return q.chooseName(r, names)
}

// chooseName returns the first of the names that is in use for r, or else the last one.
func (q *request) chooseName(r access.Request, names []string, facts ...access.Fact) (string, error) {
	last := names[len(names)-1]
	for _, r.Name = range names[:slices.Index(names, last)] {
		if isInUse, err := q.isNameInUse(r, facts); err != nil || isInUse {
			return r.Name, err
		}
	}
	return last, nil
}

// isNameInUse reports whether an object has exactly the name in r, or for a step of a multipart upload, whether that
// upload has. It asks on behalf of the client, so a read does not reveal an object that the client may not use. A write
// must be refused for such an object, and not change another one instead.
func (q *request) isNameInUse(r access.Request, facts []access.Fact) (bool, error) {
	if protocol.CheckName(r.Name) != nil || protocol.CheckVersionID(r.VersionID) != nil {
		return false, nil
	}
	ctx, err := q.serving(r, facts...)
	if err != nil {
		return false, err
	}
	if isTarget := r.Action == q.operation.action; isTarget && r.Name == q.name && q.query.Has("uploadId") {
		return q.hasUpload(ctx)
	}
	err = q.lookUpName(ctx, r)
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead
	if !isRead && errors.Is(err, client.ErrUnauthorized) {
		return q.isForbiddenNameInUse(r)
	}
	return isFound(err)
}

// hasUpload reports whether the request's multipart upload belongs to q.name. A completion removes the upload's record,
// so its retry is recognized by the object.
func (q *request) hasUpload(ctx context.Context) (bool, error) {
	_, id, err := q.findUpload(asGateway(ctx))
	if isOpen, err := isFound(err); isOpen || err != nil || q.http.Method != http.MethodPost {
		return isOpen, err
	}
	made, err := q.gateway.client.Stat(ctx, q.bucket, q.name)
	if err == nil && made.UserMetadata[keyUpload] != id {
		return false, nil
	}
	return isFound(err)
}

// lookUpName looks up the object or the version in r, for isFound. Without a version id, a delete marker counts as
// missing, because a rename leaves one.
func (q *request) lookUpName(ctx context.Context, r access.Request) error {
	id := r.VersionID
	if id == protocol.NullVersionID {
		b, err := q.gateway.findBucket(asGateway(ctx), r.Bucket)
		if err != nil {
			return err
		}
		id = idIn(b, id)
	}
	_, err := q.gateway.client.Stat(ctx, r.Bucket, r.Name, client.WithVersionID(id))
	if marker, isMarker := errors.AsType[*client.DeleteMarkerError](err); isMarker && r.VersionID == "" {
		return marker.Unwrap()
	}
	return err
}

// isForbiddenNameInUse looks for an object that the client may not use. A Deny for everybody also keeps the gateway from
// the object, and then it lists. A gateway without operator rights finds only what the client can list.
func (q *request) isForbiddenNameInUse(r access.Request) (bool, error) {
	ctx := asGateway(q.ctx())
	rights, err := q.gateway.privileges.find(ctx, q.gateway.client)
	if err != nil {
		return false, err
	}
	if rights.isOperator {
		if err := q.lookUpName(ctx, r); !errors.Is(err, client.ErrUnauthorized) {
			return isFound(err)
		}
	}
	if isListed, err := isNameListed(q, r, rights, access.ListBucket, q.gateway.client.List); isListed || err != nil || r.VersionID == "" {
		return isListed, err
	}
	return isNameListed(q, r, rights, access.ListBucketVersions, q.gateway.client.ListVersions)
}

// isNameListed reports whether a listing has the name in r. Without operator rights, the client must be allowed the action.
func isNameListed[E interface{ Key() string }](
	q *request, r access.Request, rights *privileges, action access.Action,
	list func(context.Context, string, ...client.Option) iter.Seq2[E, error],
) (bool, error) {
	ctx, err := q.serving(access.Request{Action: action, Bucket: r.Bucket, Name: r.Name})
	if err != nil {
		return false, err
	}
	if rights.isOperator {
		ctx = asGateway(ctx)
	}
	for e, err := range list(ctx, r.Bucket, client.WithPrefix(r.Name), client.WithPageSize(1)) {
		if err != nil {
			return isFound(err)
		}
		return e.Key() == r.Name, nil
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
	if !q.isLongName(r.Name) {
		return nil
	}
	short := r
	short.Name = shortenName(r.Name)
	ctx, err := q.serving(short, facts...)
	if err != nil {
		return err
	}
	_, err = q.gateway.client.Stat(ctx, short.Bucket, short.Name, client.WithVersionID(short.VersionID))
	_, isMarker := errors.AsType[*client.DeleteMarkerError](err)
	if isMarker && short.VersionID == "" && q.row.Versioning == client.VersioningEnabled {
		return nil // A retry only adds another marker.
	}
	if isInUse, err := isFound(err); !isInUse {
		return err
	}
	if err := q.decideInstead(r, facts...); err != nil {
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
		if !q.isLongName(o.Key) {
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
			if r.Name, err = q.chooseName(r, []string{o.Key, shortenName(o.Key)}, facts...); err != nil {
				return err
			}
			objects[i].Key = r.Name
			refusals[i] = q.checkRepeatable(r, facts...)
			return nil
		})
	}
	return refusals, lookups.Wait()
}

// warnOfPrefix logs a listing that misses the objects whose names were shortened. As in MinIO, the client gets no error.
func (q *request) warnOfPrefix(prefix string) {
	if !q.isLikeMinIO || !strings.HasPrefix(prefix, "/") {
		return
	}
	q.gateway.repeats.Log(q.gateway.cfg.Logger, incident{q.operation.name, "prefix in " + q.bucket}, slog.LevelWarn,
		"an S3 client lists a prefix that begins with a slash, but new objects are stored without it; make the client use the other prefix",
		"bucket", q.bucket, "prefix", clip(prefix), "use", clip(strings.TrimLeft(shortenName(prefix), "/")))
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
