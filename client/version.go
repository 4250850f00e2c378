package client

import (
	"cmp"
	"context"
	"iter"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Versioning says what becomes of an object that is overwritten or deleted.
type Versioning int

// The states of a bucket's versioning.
const (
	// VersioningOff: the old object leaves the bucket. A bucket cannot return to this state.
	VersioningOff = Versioning(pb.Versioning_VERSIONING_OFF)
	// VersioningEnabled: the old object stays as a noncurrent version.
	VersioningEnabled = Versioning(pb.Versioning_VERSIONING_ENABLED)
	// VersioningSuspended: the old object stays if it has a version id. Puts and deletes replace the null version.
	VersioningSuspended = Versioning(pb.Versioning_VERSIONING_SUSPENDED)
)

// String returns "off", "enabled" or "suspended".
func (v Versioning) String() string {
	return strings.ToLower(strings.TrimPrefix(pb.Versioning(v).String(), "VERSIONING_"))
}

// WithVersionID makes Get, Stat, Delete, SetAttributes or SetLock use this version of the object instead of the current
// one. An empty id changes nothing.
func WithVersionID(id string) Option {
	set := func(o *options) { o.versionID = "" } // It captures nothing, so plain reads allocate nothing for it.
	if id != "" {
		set = func(o *options) { o.versionID = id }
	}
	return Option{"WithVersionID", verbGet | verbStat | verbDelete | verbAttributes | verbLock, set}
}

// StartAfterVersion lets ListVersions begin after this version of name.
func StartAfterVersion(name, id string) Option {
	return Option{"StartAfterVersion", verbListVersions, func(o *options) { o.startAfter, o.startAfterID = name, id }}
}

// KeepingID makes Undelete give the object its old version id and its old place among the versions, instead of
// making a new version. So it becomes current only if no version is newer. The bucket needs versioning.
func KeepingID() Option {
	return Option{"KeepingID", verbUndelete, func(o *options) { o.keepID = true }}
}

// DeleteMarkerError is the ErrNotFound of a call that has found a delete marker in place of an object.
type DeleteMarkerError struct {
	Bucket, Name string
	// VersionID and Modified are those of the marker.
	VersionID string
	Modified  time.Time
}

// Error names the delete marker.
func (e *DeleteMarkerError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error of the kind protocol.NotFound.
func (e *DeleteMarkerError) Unwrap() error {
	return protocol.Errorf(protocol.NotFound, "no object %s in bucket %s: its version %s is a delete marker", protocol.Quote(e.Name), e.Bucket, e.VersionID)
}

// checkLookedUp fails if a lookup has found a delete marker.
func checkLookedUp(q *pb.LookupRequest, found *pb.ObjectInfo) error {
	if found.GetDeleteMarker() {
		return &DeleteMarkerError{Bucket: q.GetBucket(), Name: q.GetName(), VersionID: found.GetVersionId(), Modified: timeFromWire(found.GetModifiedUnixMs())}
	}
	return nil
}

// pinVersionID returns a stable version id for further requests about the object found, or "" if no id was asked for.
// Unlike the id "null", it cannot refer to other content after an overwrite.
func pinVersionID(asked string, found *pb.ObjectInfo) string {
	if asked == "" {
		return ""
	}
	if id := found.GetVersionId(); id != "" && id != protocol.NullVersionID {
		return id
	}
	return protocol.StableIDOf(pbversion.From(cmp.Or(found.GetFirst(), found.GetVersion())), found.GetImported())
}

// VersionEntry is one line of a listing of versions: an object version, a delete marker or a prefix.
type VersionEntry struct {
	Entry
	DeleteMarker bool `json:"delete_marker,omitempty"`
	// Latest is set for the newest version or marker of a name. For the others, Replaced is when they stopped
	// being that, by a metaserver's clock.
	Latest   bool      `json:"latest"`
	Replaced time.Time `json:"replaced,omitzero"`
}

// Position returns the id with which StartAfterVersion continues after this entry, even after its deletion.
func (e VersionEntry) Position() string {
	if e.IsPrefix() {
		return ""
	}
	return protocol.StableIDOf(cmp.Or(e.First, e.Version), e.Imported)
}

// ListVersions iterates over the object versions and delete markers of bucket: by name, and for each name from
// the newest to the oldest. It takes the options of List, and StartAfterVersion. An
// error ends the iteration.
func (c *Client) ListVersions(ctx context.Context, bucket string, opts ...Option) iter.Seq2[VersionEntry, error] {
	return func(yield func(VersionEntry, error) bool) {
		o, err := applyListOptions(verbListVersions|verbPages, bucket, opts)
		err = cmp.Or(err, protocol.CheckBucket(bucket))
		q := &pb.VersionListRequest{
			Bucket: bucket, Prefix: o.prefix, Delimiter: o.delimiter, After: o.startAfter,
			AfterId: o.startAfterID, Limit: uint32(o.pageSize), Level: o.level.toWire(), WithSenders: o.withSenders,
		}
		for err == nil {
			if o.level == Session {
				q.MinVersion = pbversion.To(c.meta.HighestSeen())
			}
			var ans pb.VersionListAnswer
			if err = c.Ask(ctx, protocol.PathVersionList, q, &ans); err != nil {
				break
			}
			if err = o.checkGap(ans.GetGap()); err != nil {
				break
			}
			for e, err := range mergeVersions(&ans) {
				if !yield(e, err) || err != nil {
					return
				}
			}
			if ans.GetNext() == "" {
				return
			}
			if ans.GetNext() == q.GetAfter() && ans.GetNextId() == q.GetAfterId() {
				err = protocol.Errorf(protocol.Internal, "a metaserver's listing of versions does not advance at %s", protocol.Quote(q.GetAfter()))
			}
			q.After, q.AfterId = ans.GetNext(), ans.GetNextId()
			if err == nil && o.onPage != nil && !o.onPage(q.GetAfter()) {
				return
			}
		}
		yield(VersionEntry{}, err)
	}
}

// mergeVersions is mergeEntries for a page of versions.
func mergeVersions(ans *pb.VersionListAnswer) iter.Seq2[VersionEntry, error] {
	return func(yield func(VersionEntry, error) bool) {
		versions := ans.GetVersions()
		for e, err := range mergeEntries(versions, ans.GetPrefixes()) {
			out := VersionEntry{Entry: e}
			if err == nil && !e.IsPrefix() {
				v := versions[0]
				out.DeleteMarker, out.Latest, out.Replaced = v.GetDeleteMarker(), !v.GetNoncurrent(), timeFromWire(v.GetNoncurrentUnixMs())
				versions = versions[1:]
			}
			if !yield(out, err) {
				return
			}
		}
	}
}
