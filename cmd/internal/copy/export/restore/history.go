package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/protocol"
)

// history is the import of one name. A commit can only add the newest version, so versions arrive oldest first.
type history struct {
	*bucket
	object string
	queue  <-chan *export.Entry
	// newest is the version that was the newest in the cluster at the start, or nil.
	newest *client.VersionEntry
	// hidden is the version below newest, if newest is a delete marker that a copy has placed.
	hidden *client.VersionEntry
	// after is the log version of the newest one now, and the precondition of the next commit.
	after client.Version
	// continues means that the cluster has no version, or that its newest one precedes the remaining ones in the export.
	continues bool
	// isOutdated means that the current object in the cluster is a noncurrent version of the export, as release 0.10 left it
	// in a closed bucket.
	isOutdated bool
	// isHidden means that the newest version now is such a marker.
	isHidden              bool
	hasWritten, isStopped bool
}

func (h *history) restore(ctx context.Context) error {
	if err := h.findNewest(ctx); err != nil {
		return err
	}
	for e := range h.queue {
		if h.isStopped || h.isRedundant(*e) {
			continue
		}
		if err := h.noteOutcome(*e, h.restoreVersion(ctx, *e)); err != nil {
			return err
		}
	}
	if !h.isOutdated || !h.SkipFailed || !h.isClosed || ctx.Err() != nil {
		return nil
	}
	made := carry.NewHidingMarker()
	marker := export.Entry{Name: h.object, VersionID: made.VersionID, Modified: made.Modified, DeleteMarker: true, Latest: true}
	h.warn(marker, "this new delete marker keeps an older version from taking the place of the lost one")
	return h.write(ctx, marker)
}

func (h *history) findNewest(ctx context.Context) error {
	if h.continues = true; h.wasEmpty {
		return nil
	}
	v, hidden, err := h.readNewest(ctx)
	if v != nil {
		h.newest, h.hidden, h.after = v, hidden, cmp.Or(v.First, v.Version)
		h.isHidden = describeOwn(v).IsHiding()
		h.continues = h.isHidden && hidden == nil
	}
	return err
}

// readNewest returns the newest version in the cluster, or nil. If that is a delete marker that a copy has placed, hidden is
// the version below it, or nil.
func (h *history) readNewest(ctx context.Context) (newest, hidden *client.VersionEntry, err error) {
	for v, err := range h.Client.ListVersions(ctx, h.name, client.WithPrefix(h.object), client.WithPageSize(2), client.AcceptIncomplete()) {
		switch {
		case err != nil:
			return nil, nil, err
		case v.Name != h.object:
			return newest, nil, nil
		case newest != nil:
			return newest, &v, nil
		case !describeOwn(&v).IsHiding():
			return &v, nil, nil
		}
		newest = &v
	}
	return newest, nil, nil
}

// isRedundant reports whether e is a provisional delete marker of the exported cluster that needs no commit: the next
// version would replace it, or the cluster has placed its own.
func (h *history) isRedundant(e export.Entry) bool {
	hasOwn := h.isHidden && (h.continues || h.hasWritten)
	return describeExported(e).IsProvisional() && (!e.Latest || hasOwn)
}

// noteOutcome reports the failure of a version. It returns the errors that end the import of the bucket.
func (h *history) noteOutcome(e export.Entry, err error) error {
	isRace := errors.Is(err, client.ErrPreconditionFailed) || errors.Is(err, client.ErrVersionExists)
	switch {
	case !isRefusal(err) || protocol.KindOf(err) == protocol.QuotaExceeded:
		return err
	case isRace && h.isClosed:
		return h.secondImportError()
	case isRace:
		h.fail(e, "a client has changed the object during the import, and that change stays")
		h.isStopped, h.isOutdated = true, false
	case e.Latest || h.SkipFailed:
		h.lose(e, "%v", err)
	default:
		h.lose(e, "%v; the newer versions wait for this one, unless you give --ignore-failed", err)
		h.isStopped = true
	}
	return nil
}

func (h *history) restoreVersion(ctx context.Context, e export.Entry) error {
	namesake, err := h.find(ctx, e)
	switch {
	case err != nil:
		return err
	case isSameVersion(namesake, e):
		return h.completeVersion(ctx, e, namesake.Object)
	case !h.Overwrite && (!h.continues || namesake != nil):
		h.fail(e, "restoring it would replace or hide another version in this cluster; import with --overwrite, or --into a new bucket")
		h.isStopped = h.continues
		return nil
	}
	return h.write(ctx, e)
}

// find returns the version in the cluster that has the id of e, or nil.
func (h *history) find(ctx context.Context, e export.Entry) (*client.VersionEntry, error) {
	if h.newest == nil {
		return nil, nil
	}
	o, err := h.Client.Stat(ctx, h.name, e.Name, client.WithVersionID(e.VersionID), client.AcceptIncomplete())
	marker, isMarker := errors.AsType[*client.DeleteMarkerError](err)
	switch {
	case isMarker:
		o = client.Object{VersionID: marker.VersionID, Modified: marker.Modified}
	case errors.Is(err, client.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &client.VersionEntry{Entry: client.Entry{Object: o}, DeleteMarker: isMarker}, nil
}

// completeVersion handles a version that the cluster has already.
func (h *history) completeVersion(ctx context.Context, e export.Entry, here client.Object) error {
	h.count(func(p *s3.ImportProgress) { p.Present++ })
	if !h.hasWritten && isSameVersion(h.newest, e) {
		h.continues, h.isOutdated = true, !e.Latest && !e.DeleteMarker
	}
	if !h.hasWritten && isSameVersion(h.hidden, e) {
		h.continues = true
	}
	if !e.DeleteMarker {
		if err := h.storePartTable(ctx, e); err != nil {
			return err
		}
		if err := h.restoreAttributes(ctx, e, here); err != nil {
			return err
		}
	}
	switch {
	case !e.Latest || !h.hasWritten && hasSameContent(h.newest, e):
		return nil
	case !h.Overwrite:
		h.fail(e, "this version is here, but a newer one hides it; --overwrite stores it again as the newest")
		return nil
	}
	return h.write(ctx, asNewVersion(e))
}

// asNewVersion gives e another id and the present date. A lock stays with the original version.
func asNewVersion(e export.Entry) export.Entry {
	e.VersionID, e.Modified, e.Lock = "restored-"+rand.Text(), time.Now(), client.Lock{}
	return e
}

func isSameVersion(v *client.VersionEntry, e export.Entry) bool {
	return v != nil && describeOwn(v).Same(describeExported(e))
}

func hasSameContent(v *client.VersionEntry, e export.Entry) bool {
	return describeOwn(v).SameContent(describeExported(e))
}

func describeOwn(v *client.VersionEntry) carry.Version {
	own := carry.VersionOf(v.Object, v.DeleteMarker)
	own.ETag = protocol.ETag(v.UserMetadata[protocol.ETagKey], v.Digest, own.First)
	return own
}

func describeExported(e export.Entry) carry.Version {
	return carry.Version{ID: e.VersionID, Modified: e.Modified, Size: e.Size, Digest: e.Digest, ETag: e.ETag, Marker: e.DeleteMarker}
}
