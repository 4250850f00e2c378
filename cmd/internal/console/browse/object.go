package browse

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

type objectView struct {
	place
	Name, VersionID string
	// Object is the object version that the page shows. It is nil if the name exists only as other versions or in the
	// trash.
	Object *client.Object
	// Current is the version that a restore would replace, or zero.
	Current client.Version
	Preview preview

	Versions []client.VersionEntry
	Pager    web.Pager
	Trash    []client.DeletedObject

	IsOperator bool
	// CannotShare says why there can be no presigned URL.
	CannotShare string
	Shared      *sharedURL
}

// Base is the last part of the name.
func (v objectView) Base() string { return baseOf(v.Name) }

// Folder returns the object's name without its last component.
func (v objectView) Folder() string { return folderOf(v.Name) }

// IsCurrent reports that the page shows what a get without options would return.
func (v objectView) IsCurrent() bool {
	return v.Object != nil && v.At == "" && v.Object.Version == v.Current
}

// Item encodes the object's name and current version for a form that deletes or renames it.
func (v objectView) Item() string { return item{Name: v.Name, Version: v.Current}.encode() }

// ETag is what S3 clients see.
func (v objectView) ETag() string { return etagOf(*v.Object) }

// RestoreURL returns the address that makes a version the current one.
func (v objectView) RestoreURL(versionID string) string {
	return web.BucketURL(v.Bucket, "/object/restore", "name", v.Name, "version",
		versionID, "at", versionText(v.Moment.Version), "replaces", versionText(v.Current))
}

// ExplainURL returns the address of the page that shows where the blocks of this version are.
func (v objectView) ExplainURL() string {
	return web.URL("/explain", "bucket", v.Bucket, "name", v.Name, "version", v.VersionID, "at", versionText(v.Moment.Version))
}

func versionText(v client.Version) string {
	if v.IsZero() {
		return ""
	}
	return v.String()
}

// TagsArePending reports that the migration has not reached the object's tags yet.
func (v objectView) TagsArePending() bool {
	return report.CheckAttributesMigrated(v.Settings, *v.Object) != nil
}

// Metadata returns the user metadata without the gateway's internal entries.
func (v objectView) Metadata() map[string]string {
	shown := map[string]string{}
	for key, value := range v.Object.UserMetadata {
		if !protocol.IsContentKey(key) {
			shown[strings.TrimPrefix(key, protocol.S3KeyPrefix)] = value
		}
	}
	return shown
}

func showObject(r *web.Request) error {
	v, err := readObject(r)
	if err != nil {
		return err
	}
	return v.render(r)
}

func (v objectView) render(r *web.Request) error {
	return v.place.render(r, "object.html", "objects", v)
}

func readObject(r *web.Request) (v objectView, err error) {
	if v.place, err = openObjects(r); err != nil {
		return v, err
	}
	v.Name, v.VersionID, v.IsOperator, v.CannotShare = param(r, "name"), param(r, "version"), r.Who.Operator, explainNoSharing(r)
	if v.Moving != nil && v.VersionID == "" {
		err = v.readMoving(r)
		return v, err
	}
	which := []client.Option{client.WithVersionID(v.VersionID), client.At(v.Moment.Version)}
	o, missing := r.Client.Stat(r.Context(), v.Bucket, v.Name, append(which, client.WithSenders())...)
	switch {
	case missing == nil:
		v.Object = &o
		v.Preview = readPreview(r, o, func(ctx context.Context) (io.ReadCloser, error) {
			return r.Client.Get(ctx, o.Bucket, o.Name, append(which, client.IfVersion(o.Version), client.WithRange(0, maxPreviewText))...)
		})
	case !errors.Is(missing, client.ErrNotFound) || v.VersionID != "" || v.At != "":
		return v, missing
	}
	if v.Current = o.Version; v.VersionID != "" || v.At != "" {
		current, err := r.Client.Stat(r.Context(), v.Bucket, v.Name, client.AcceptIncomplete())
		if v.Current = current.Version; err != nil && !errors.Is(err, client.ErrNotFound) && !isRefusal(err) {
			return v, err
		}
	}
	if !v.IsFrozen() {
		err = v.readHistory(r)
	}
	if err == nil && len(v.Versions)+len(v.Trash) == 0 {
		err = missing
	}
	return v, err
}

// readHistory reads the versions of the name and its trash entries.
func (v *objectView) readHistory(r *web.Request) error {
	size := client.WithPageSize(web.PageRows + 1)
	versions, more, err := web.TakePage(query.Versions(r.Context(), r.Client, v.Bucket,
		v.Name, size, client.AcceptIncomplete(), client.WithSenders(), client.StartAfterVersion(param(r, "after"), param(r, "after-version"))))
	if err != nil && !isRefusal(err) {
		return err
	}
	if v.Pager = r.Pager(); more {
		v.Pager = r.Pager(v.Name, versions[web.PageRows-1].Position())
	}
	if v.IsVersioned() || len(versions) > 1 || len(versions) == 1 && versions[0].VersionID != protocol.NullVersionID {
		v.Versions = versions
	}
	for d, err := range r.Client.ListDeleted(r.Context(), v.Bucket, client.WithPrefix(v.Name), size, client.WithSenders()) {
		if err != nil && !isRefusal(err) {
			return err
		}
		if d.Name != v.Name || len(v.Trash) == web.PageRows {
			break
		}
		v.Trash = append(v.Trash, d)
	}
	return nil
}

// restoreObject copies an old version, or the object as of a point in time, onto its own name. So no version is lost.
func restoreObject(r *web.Request) error {
	at, err := versionParam(r, "at")
	if err != nil {
		return err
	}
	replaces, err := versionParam(r, "replaces")
	if err != nil {
		return err
	}
	bucket, name := r.PathValue("bucket"), param(r, "name")
	from := client.Source{Bucket: bucket, Name: name, VersionID: param(r, "version"), At: at}
	if _, err := r.Client.Copy(r.Context(), from, bucket, name, replacing(replaces)); err != nil {
		return explainChange(err, name)
	}
	return r.Done(web.BucketURL(bucket, "/object", "name", name), describeRestored(r, bucket, name))
}

// replacing returns a precondition for a put: the object must be at version v, or must not exist if v is zero.
func replacing(v client.Version) client.Option {
	if v.IsZero() {
		return client.IfAbsent()
	}
	return client.IfVersion(v)
}

func deleteVersion(r *web.Request) error {
	bucket, name, id := r.PathValue("bucket"), param(r, "name"), param(r, "version")
	if id == "" {
		return protocol.Errorf(protocol.InvalidArgument, "name the version to delete")
	}
	if err := r.Client.Delete(r.Context(), bucket, name, client.WithVersionID(id)); err != nil {
		return err
	}
	next := web.BucketURL(bucket, "", "prefix", folderOf(name))
	for _, err := range query.Versions(r.Context(), r.Client, bucket, name, client.WithPageSize(1)) {
		if err == nil {
			next = web.BucketURL(bucket, "/object", "name", name)
		}
		break
	}
	return r.Done(next, "Deleted a version of "+toastName(name))
}
