package object

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/query"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer/location"
	"github.com/ashlar/ashlar/internal/backup/carry"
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
		return []string{"-", "-", "-", "-", text.SafeName(e.Prefix)}
	}
	size, age := text.Size(uint64(e.Size)), "noncurrent"
	if e.DeleteMarker {
		size = "delete marker"
	}
	if e.Latest {
		age = "latest"
	}
	return []string{e.VersionID, age, size, text.Time(e.Modified.Local()), text.SafeName(e.Name)}
}

// removeVersions deletes versions and markers by their ids. The newest of each name goes last, so that readers
// never see an older one in its place.
func removeVersions(
	ctx context.Context, c *client.Client, o location.Object,
	versions iter.Seq2[client.VersionEntry, error], done *removal, opts ...client.Option,
) error {
	var batch, newest []client.Deletion
	var refused error
	found, locked := false, uint64(0)
	send := func() error {
		var due time.Time
		outcomes, err := c.DeleteVersions(ctx, o.Bucket, batch, append(opts, client.WithTrashDue(&due))...)
		for _, d := range outcomes {
			switch {
			case d.Err == nil && d.DeleteMarker:
				done.Markers++
			case d.Err == nil:
				done.add(1, due)
			case !errors.Is(d.Err, client.ErrNotFound):
				if refused = cmp.Or(refused, d.Err); errors.Is(d.Err, client.ErrLocked) {
					locked++
				}
			}
		}
		batch = batch[:0]
		return err
	}
	for e, err := range versions {
		if err == nil && len(batch) >= protocol.MaxDeleteBatch {
			err = send()
		}
		if found = true; err != nil {
			return err
		}
		// Position is a stable version id. Unlike the id "null", it cannot match a null version that is written
		// concurrently.
		if d := (client.Deletion{Name: e.Name, VersionID: e.Position()}); e.Latest {
			batch, newest = append(batch, newest...), []client.Deletion{d}
		} else {
			batch = append(batch, d)
		}
	}
	if !found {
		return protocol.Errorf(protocol.NotFound, "%s has no version; `ashlar ls --versions BUCKET/` lists what is there", text.SafeName(o.String()))
	}
	batch = append(batch, newest...)
	if err := send(); err != nil || locked < 2 {
		return cmp.Or(err, refused)
	}
	return app.WithHint(refused, text.Count(locked, "locked version")+" remain")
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
