package s3

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// In a bucket that drops slashes (package slashes), the gateway resolves a long name once, before it authorizes the
// request. So policies, locks and events all see the name that is really used.
//
// The SDK or an earlier release may have stored an object under the long name. That name then means this object until it
// is deleted or renamed. With a version id, it means the one that has this version.
// Clients repeat requests, so a deletion is refused if its repetition would delete the object with the short name
// (checkRepeatable).

// resolveNames decides which objects the request means. h holds its headers, or the fields of a form.
func (q *request) resolveNames(h http.Header) (err error) {
	var resolve func() error
	isListing := q.operation.action.IsListing() && q.operation.action != access.ListenBucketNotification
	switch {
	case slashes.IsLong(q.name):
		resolve = q.resolveLongName
	case isListing && strings.HasPrefix(q.query.Get("prefix"), "/"):
		resolve = q.resolvePrefix
	}
	if resolve != nil {
		q.slashes, err = q.findSlashRecord(q.bucket)
	}
	if err == nil && q.slashes.drops {
		err = q.delegateEarly(h, resolve)
	}
	if err != nil {
		return err
	}
	if len(q.name) > protocol.MaxNameLength {
		return refuse("KeyTooLongError", "the name of an object must be at most 1024 bytes long")
	}
	if strings.HasSuffix(q.operation.at.sub, copySource) {
		return q.resolveCopySource()
	}
	return nil
}

// isLongName reports whether the request could also mean a shorter form of the name.
func (q *request) isLongName(name string) bool { return q.slashes.drops && slashes.IsLong(name) }

// delegateEarly calls resolve on behalf of a client whose request is not authorized yet.
func (q *request) delegateEarly(h http.Header, resolve func() error) error {
	ctx := q.ctx()
	defer func() { q.delegate, *q.http = nil, *q.http.WithContext(ctx) }() // authorize delegates with the chosen names.
	if err := q.delegateToClient(h); err != nil {
		return err
	}
	return resolve()
}

func (q *request) resolveLongName() error {
	name, isInUse, err := q.chooseForm(q.asAction(), nil)
	if err == nil && name != q.name {
		q.name, q.isShortened = name, isInUse || q.operation.action == access.PutObject
	}
	return err
}

// chooseForm returns the long name in r, or its short form.
func (q *request) chooseForm(r access.Request, facts []access.Fact) (name string, isInUse bool, err error) {
	short := r
	short.Name = slashes.Shorten(r.Name)
	if isInUse, err := q.isNameInUse(r, facts); err != nil || isInUse {
		return r.Name, isInUse, err
	}
	if q.query.Has("uploadId") {
		return short.Name, false, nil
	}
	if isInUse, err := q.isNameInUse(short, facts); err != nil || isInUse || protocol.CheckName(r.Name) != nil {
		return short.Name, isInUse, err
	}
	if keeps, err := q.keepsNewName(r); err != nil || keeps {
		return r.Name, false, err
	}
	return short.Name, false, nil
}

// chooseName returns the first of the names that is in use for r, or else the last one.
func (q *request) chooseName(r access.Request, names []string) (string, error) {
	last := names[len(names)-1]
	for _, r.Name = range names[:slices.Index(names, last)] {
		if isInUse, err := q.isNameInUse(r, nil); err != nil || isInUse {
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
	_, err := q.stat(ctx, r.Bucket, r.Name, id)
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
	listing := access.Request{Action: access.ListBucket, Bucket: r.Bucket, Name: r.Name}
	first, _, err := q.findFirstName(listing)
	if first != r.Name && err == nil && r.VersionID != "" {
		listing.Action = access.ListBucketVersions
		first, _, err = q.findFirstName(listing)
	}
	return first == r.Name, err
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
	short.Name = slashes.Shorten(r.Name)
	ctx, err := q.serving(short, facts...)
	if err != nil {
		return err
	}
	_, err = q.stat(ctx, short.Bucket, short.Name, short.VersionID)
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
	if slices.ContainsFunc(objects, func(o wantedObject) bool { return slashes.IsLong(o.Key) }) {
		if q.slashes, err = q.findSlashRecord(q.bucket); err != nil {
			return nil, err
		}
	}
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
		facts := o.facts()
		lookups.Go(func() (err error) {
			if r.Name, _, err = q.chooseForm(r, facts); err != nil {
				return err
			}
			objects[i].Key = r.Name
			refusals[i] = q.checkRepeatable(r, facts...)
			return nil
		})
	}
	return refusals, lookups.Wait()
}

// resolveCopySource rewrites the header of a copy, so that parseCopySource finds in it the object that the client means.
func (q *request) resolveCopySource() error {
	bucket, spellings, version := q.readCopySource()
	if spellings[0] == "" || checkOpenBucket(bucket) != nil {
		return nil // The operation refuses it.
	}
	names := spellings
	if slashes.IsLong(spellings[0]) {
		record, err := q.findSlashRecord(bucket)
		if err != nil {
			return err
		}
		if record.drops {
			names = nil
			for _, name := range spellings {
				names = append(names, name, slashes.Shorten(name))
			}
		}
	}
	if len(names) == 1 && !q.isLikeMinIO {
		return nil
	}
	return q.delegateEarly(q.http.Header, func() error {
		chosen, err := q.chooseName(access.Request{Action: access.GetObject, Bucket: bucket, VersionID: version}, names)
		source := bucket + "/" + url.QueryEscape(chosen)
		if strings.Contains(first(q.http.Header, copySource), "?versionId=") {
			source += "?versionId=" + version
		}
		q.http.Header = maps.Clone(q.http.Header) // A handler must not change the headers of its request.
		q.http.Header.Set(copySource, source)
		return err
	})
}

// readCopySource returns the names that the source of a copy can mean, apart from slashes. MinIO also takes a whole URL
// and an unescaped %, and reads + as itself. If no object has that name, + is a space as in S3.
func (q *request) readCopySource() (bucket string, names []string, version string) {
	header := first(q.http.Header, copySource)
	if !q.isLikeMinIO {
		bucket, name, version, _ := parseCopySource(header)
		return bucket, []string{name}, version
	}
	path, version, _ := strings.Cut(header, "?versionId=")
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
	return bucket, slices.Compact([]string{name, fallback}), version
}
