package remote

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// Folders is the Source that reads the drives of a stopped MinIO. Its listings omit nothing.
type Folders struct {
	Store *miniofolder.Store
	// Apply may be nil. It adds to an object that is looked up by name what clients have deleted during a move.
	Apply func(bucket string, o miniofolder.Object) miniofolder.Object
}

// unreadable is an error in reading MinIO's files.
type unreadable struct{ error }

func (e unreadable) Unwrap() error { return e.error }

func markUnreadable(err error) error {
	if err == nil {
		return nil
	}
	return outage.Mark(unreadable{err}, outage.Permanent)
}

// IsUnreadable reports whether err comes from Folders.
func IsUnreadable(err error) bool { return errors.As(err, new(unreadable)) }

// Host names the deployment, which stays the same if the drives are mounted elsewhere.
func (f Folders) Host() string { return "minio-" + f.Store.Layout().ID }

// IsMinIO implements Source.
func (Folders) IsMinIO() bool { return true }

// Reached implements Source.
func (f Folders) Reached() time.Time { return f.Store.LastActive() }

// Close implements Source.
func (Folders) Close() {}

// Buckets implements Source.
func (f Folders) Buckets(ctx context.Context) ([]string, error) { return f.Store.Buckets(ctx) }

// Names implements Source. A name whose versions are unknown has one entry, with Err.
func (f Folders) Names(ctx context.Context, l Listing) iter.Seq2[[]Version, error] {
	return func(yield func([]Version, error) bool) {
		for o, err := range f.Store.ObjectsAfter(ctx, l.Bucket, l.Prefix, l.After) {
			if err != nil {
				yield(nil, markUnreadable(err))
				return
			}
			if o.Outvoted && l.Outvoted != nil {
				l.Outvoted(o.Name)
			}
			versions := ListVersions(o, l)
			if len(versions) > 0 && !yield(versions, nil) {
				return
			}
		}
	}
}

// ListVersions returns what Folders.Names lists for an object.
func ListVersions(o miniofolder.Object, l Listing) []Version {
	versions := versionsOf(o)
	switch {
	case o.Err != nil || l.Versions || len(versions) == 0:
	case len(versions) > 1 || versions[0].ID != protocol.NullVersionID || versions[0].Marker:
		o.Err = errors.New("it has versions, but its bucket has no versioning, so the bucket's settings may be lost; enable versioning in MinIO")
	default:
		versions[0].ID = ""
	}
	if o.Err != nil {
		versions = []Version{{Bucket: l.Bucket, Name: o.Name, Err: markUnreadable(o.Err)}}
	}
	return versions
}

func versionsOf(o miniofolder.Object) []Version {
	versions := make([]Version, len(o.Versions))
	for i := range o.Versions {
		versions[i] = VersionOf(&o.Versions[i])
		versions[i].Latest = i == len(versions)-1
	}
	return versions
}

// VersionOf returns v as Folders lists it, without Latest. Its Document and Parts read no files, so they need no Store.
func VersionOf(v *miniofolder.Version) Version {
	return Version{Bucket: v.Bucket, Name: v.Name, ID: v.ID, ETag: v.ETag, Size: v.Size, Modified: v.Modified, Marker: v.Marker, stored: v}
}

// Document implements Source. A version must be from Names or Current.
func (f Folders) Document(ctx context.Context, v Version, subresource string) ([]byte, error) {
	if v.Name != "" {
		text, err := newAttributes(v.stored.Tags, v.stored.Header).document(subresource)
		return text, markUnreadable(err)
	}
	s, err := f.Store.Settings(ctx, v.Bucket)
	if err != nil {
		return nil, markUnreadable(err)
	}
	return map[string][]byte{
		"policy": s.Policy, "versioning": s.Versioning, "object-lock": s.ObjectLock, "lifecycle": s.Lifecycle, "tagging": s.Tagging,
		"encryption": s.Encryption, "notification": s.Notification, "replication": s.Replication,
	}[subresource], nil
}

// Quota implements Source.
func (f Folders) Quota(ctx context.Context, bucket string) (bytes int64, told bool, err error) {
	s, err := f.Store.Settings(ctx, bucket)
	if err != nil || s.Quota == nil {
		return 0, err == nil, markUnreadable(err)
	}
	return parseQuota(s.Quota)
}

func (f Folders) find(ctx context.Context, bucket, name string) ([]Version, error) {
	o, err := f.Store.Object(ctx, bucket, name)
	if errors.Is(err, miniofolder.ErrNotFound) {
		return nil, nil
	}
	if f.Apply != nil {
		o = f.Apply(bucket, o)
	}
	return versionsOf(o), markUnreadable(errors.Join(err, o.Err))
}

// Has implements Source.
func (f Folders) Has(ctx context.Context, v Version) (bool, error) {
	versions, err := f.find(ctx, v.Bucket, v.Name)
	return slices.ContainsFunc(versions, func(other Version) bool { return v.ID == "" || other.ID == v.ID }), err
}

// Current implements Source.
func (f Folders) Current(ctx context.Context, bucket, name string) (v Version, found bool, err error) {
	versions, err := f.find(ctx, bucket, name)
	if err != nil || len(versions) == 0 {
		return v, false, err
	}
	v = versions[len(versions)-1]
	return v, !v.Marker, nil
}

// Parts implements Source.
func (Folders) Parts(_ context.Context, v Version, count int) (parts []Part, err error) {
	left := v.Size
	for _, p := range v.stored.Parts {
		parts = append(parts, Part{p.Size, p.Header})
		left -= p.Size
	}
	if len(parts) != count || left != 0 {
		return nil, markUnreadable(v.stored.Err)
	}
	return parts, nil
}

// Download implements Source.
func (f Folders) Download(ctx context.Context, v Version) (Download, error) {
	content, err := f.Store.Read(ctx, *v.stored)
	if err != nil {
		return Download{}, markUnreadable(err)
	}
	return Download{
		Reader: folderContent{content}, Header: v.stored.Header, Close: func() { content.Close() },
		IsProven: v.stored.Verified,
	}, nil
}

type folderContent struct{ io.Reader }

func (c folderContent) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if err == io.EOF {
		return n, err
	}
	return n, markUnreadable(err)
}
