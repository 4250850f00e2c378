package object

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func printVersionEntry(a *app.App, e client.VersionEntry) error {
	if e.IsPrefix() {
		return a.Screen.PrintJSONLine(map[string]string{"prefix": e.Prefix})
	}
	return a.Screen.PrintJSONLine(e)
}

func versionRow(e client.VersionEntry) []string {
	if e.IsPrefix() {
		return []string{"-", "-", "-", "-", "-", text.SafeName(e.Prefix)}
	}
	size, age := text.Size(uint64(e.Size)), "noncurrent"
	if e.DeleteMarker {
		size = "delete marker"
	}
	if e.Latest {
		age = "latest"
	}
	return []string{e.VersionID, age, size, text.Time(e.Modified.Local()), senderCell(e.By), text.SafeName(e.Name)}
}

func senderCell(s client.Sender) string { return cmp.Or(text.SafeName(s.String()), "-") }

// removeVersions deletes versions and markers by their ids. The newest of each name goes last, and a name whose versions
// cannot all go keeps a delete marker, so that readers never see an older version in its place.
func removeVersions(
	ctx context.Context, c *client.Client, o location.Object,
	versions iter.Seq2[client.VersionEntry, error], done *removal, opts ...client.Option,
) error {
	r := versionRemover{client: c, bucket: o.Bucket, opts: opts, done: done, remaining: map[string]error{}}
	found := false
	for e, err := range versions {
		if err == nil && len(r.older)+len(r.newest) >= protocol.MaxDeleteBatch {
			err = r.flush(ctx, e.Name)
		}
		if found = true; err != nil {
			return err
		}
		if e.Latest {
			r.newest = append(r.newest, e)
		} else {
			r.older = append(r.older, e)
		}
	}
	if !found {
		return protocol.Errorf(protocol.NotFound, "%s has no version; `ashlar ls --versions BUCKET/` lists what is there", text.SafeName(o.String()))
	}
	if err := r.flush(ctx, ""); err != nil || r.locked < 2 {
		return cmp.Or(err, r.refused)
	}
	return app.WithHint(r.refused, text.Count(r.locked, "locked version")+" remain")
}

// versionRemover is the state of removeVersions.
type versionRemover struct {
	client *client.Client
	bucket string
	opts   []client.Option
	done   *removal
	// older and newest are the listed versions that wait for flush.
	older, newest []client.VersionEntry
	// remaining has the refusal of a version, for each name whose newest version has not been handled.
	remaining map[string]error
	refused   error
	locked    uint64
}

// flush deletes the waiting versions, except the newest one of unfinished, a name that has more in the listing.
func (r *versionRemover) flush(ctx context.Context, unfinished string) error {
	if err := r.deleteByID(ctx, r.older); err != nil {
		return err
	}
	var last, uncovering, waiting []client.VersionEntry
	for _, e := range r.newest {
		switch refusal := r.remaining[e.Name]; {
		case e.Name == unfinished:
			waiting = append(waiting, e)
		case refusal == nil:
			last = append(last, e)
		case errors.Is(refusal, client.ErrLocked) && !e.DeleteMarker:
			uncovering = append(uncovering, e)
		}
	}
	if err := r.deleteByID(ctx, last); err != nil {
		return err
	}
	isUnlocked := func(e client.VersionEntry) bool { return !errors.Is(r.remaining[e.Name], client.ErrLocked) }
	if _, err := r.hide(ctx, slices.DeleteFunc(last, isUnlocked)); err != nil {
		return err
	}
	hidden, err := r.hide(ctx, uncovering)
	if err != nil {
		return err
	}
	err = r.deleteByID(ctx, hidden)
	maps.DeleteFunc(r.remaining, func(name string, _ error) bool { return name != unfinished })
	r.older, r.newest = nil, waiting
	return err
}

// hide puts a delete marker above each of these objects that is still current, and returns those.
func (r *versionRemover) hide(ctx context.Context, current []client.VersionEntry) (hidden []client.VersionEntry, err error) {
	var batch []client.Deletion
	for _, e := range current {
		batch = append(batch, client.Deletion{Name: e.Name, IfVersion: e.Version})
	}
	outcomes, err := r.client.DeleteVersions(ctx, r.bucket, batch)
	for i, d := range outcomes {
		if d.Err == nil {
			hidden = append(hidden, current[i])
		}
	}
	return hidden, err
}

func (r *versionRemover) deleteByID(ctx context.Context, versions []client.VersionEntry) error {
	var batch []client.Deletion
	for _, e := range versions {
		// Position is a stable version id. Unlike the id "null", it cannot match a null version that is written
		// concurrently.
		batch = append(batch, client.Deletion{Name: e.Name, VersionID: e.Position()})
	}
	var due time.Time
	outcomes, err := r.client.DeleteVersions(ctx, r.bucket, batch, append(r.opts, client.WithTrashDue(&due))...)
	for i, d := range outcomes {
		switch {
		case d.Err == nil && d.DeleteMarker:
			r.done.Markers++
		case d.Err == nil:
			r.done.add(1, due)
		case !errors.Is(d.Err, client.ErrNotFound):
			r.refused, r.remaining[batch[i].Name] = cmp.Or(r.refused, d.Err), d.Err
			if errors.Is(d.Err, client.ErrLocked) {
				r.locked++
			}
		}
	}
	return err
}

// findRestorable returns the version that undelete brings back: the one with this id, or else the newest that is
// not current. It is zero if there is none.
func findRestorable(ctx context.Context, c *client.Client, o location.Object, id string) (found client.Object, inTrash bool, err error) {
	for e, err := range query.Versions(ctx, c, o.Bucket, o.Key) {
		if errors.Is(err, client.ErrNoSuchBucket) { // The bucket's trash may still exist.
			break
		}
		if err != nil {
			return found, false, err
		}
		if !e.DeleteMarker && (e.VersionID == id || id == "" && !e.Latest) {
			found = e.Object
			break
		}
	}
	if id != "" && found.VersionID != "" {
		return found, false, nil
	}
	for d, err := range c.ListDeleted(ctx, o.Bucket, client.WithPrefix(o.Key)) {
		switch {
		case err != nil || d.Name != o.Key:
			return found, inTrash, err
		case id == cmp.Or(d.VersionID, protocol.NullVersionID):
			return d.Object, true, nil
		case id == "" && cmp.Or(found.First, found.Version).Less(cmp.Or(d.First, d.Version)):
			found, inTrash = d.Object, true
		}
	}
	return found, inTrash, nil
}

// restoreVersion is undelete in a bucket with versioning. A noncurrent version is copied, so no version is lost.
func (f *undeleteFlags) restoreVersion(
	ctx context.Context, c *client.Client, o location.Object, opts []client.Option,
) (client.Undeleted, error) {
	found, inTrash, err := findRestorable(ctx, c, o, f.versionID)
	switch {
	case err != nil:
		return client.Undeleted{}, err
	case found.Version.IsZero():
		err := protocol.Errorf(protocol.NotFound, "neither the bucket nor its trash has such a version of %s", text.SafeName(o.String()))
		return client.Undeleted{}, app.WithHint(err, "`ashlar ls --versions` and `ashlar ls --deleted` list them")
	case inTrash && f.versionID != "":
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Trashed(found.Version), client.KeepingID())...)
	case inTrash:
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Trashed(found.Version))...)
	case f.replace:
		opts = nil
	case f.ifVersion == "":
		opts = []client.Option{client.IfAbsent()}
	}
	made, leftOut, err := transfer.CopyObject(ctx, c, carry.Copy, client.Source{
		Bucket: o.Bucket, Name: o.Key, Version: found.Version, VersionID: found.VersionID,
	}, o.Bucket, o.Key, opts...)
	if errors.Is(err, client.ErrPreconditionFailed) && !f.replace && f.ifVersion == "" {
		err = app.WithHint(err, "with --replace, the old version takes its place")
	}
	return client.Undeleted{
		Version: made.Version, Was: found.Version, VersionID: made.VersionID, LeftOut: carry.Count(client.LeftOut{}, leftOut),
	}, err
}
