package transfer

import (
	"cmp"
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Undelete has the flags of `ashlar undelete`.
type Undelete struct {
	Version, IfVersion, VersionID string
	Replace, Former               bool
}

// Run brings back o from the trash, or from its versions. opts are the options for Version, IfVersion and Replace.
func (u Undelete) Run(ctx context.Context, c *client.Client, o location.Object, opts []client.Option) (client.Undeleted, error) {
	if u.Former {
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Former())...)
	}
	// The error is ignored, because an access key that may not read the bucket's settings can still restore from the
	// trash.
	if b, _ := c.Bucket(ctx, o.Bucket); u.Version == "" && (u.VersionID != "" || b.Versioning != client.VersioningOff) {
		return u.restoreVersion(ctx, c, o, opts)
	}
	return c.Undelete(ctx, o.Bucket, o.Key, opts...)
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
func (u Undelete) restoreVersion(ctx context.Context, c *client.Client, o location.Object, opts []client.Option) (client.Undeleted, error) {
	found, inTrash, err := findRestorable(ctx, c, o, u.VersionID)
	switch {
	case err != nil:
		return client.Undeleted{}, err
	case found.Version.IsZero():
		err := protocol.Errorf(protocol.NotFound, "neither the bucket nor its trash has such a version of %s", text.SafeName(o.String()))
		return client.Undeleted{}, app.WithHint(err, "`ashlar ls --versions` and `ashlar ls --deleted` list them")
	case inTrash && u.VersionID != "":
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Trashed(found.Version), client.KeepingID())...)
	case inTrash:
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Trashed(found.Version))...)
	case u.Replace:
		opts = nil
	case u.IfVersion == "":
		opts = []client.Option{client.IfAbsent()}
	}
	made, leftOut, err := CopyObject(ctx, c, carry.Copy, client.Source{
		Bucket: o.Bucket, Name: o.Key, Version: found.Version, VersionID: found.VersionID,
	}, o.Bucket, o.Key, opts...)
	if errors.Is(err, client.ErrPreconditionFailed) && !u.Replace && u.IfVersion == "" {
		err = app.WithHint(err, "with --replace, the old version takes its place")
	}
	return client.Undeleted{
		Version: made.Version, Was: found.Version, VersionID: made.VersionID, LeftOut: carry.Count(client.LeftOut{}, leftOut),
	}, err
}
