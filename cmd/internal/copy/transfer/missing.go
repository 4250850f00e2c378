package transfer

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// ExplainMissing adds a hint to the error of a command that did not find the object o. Other errors
// stay as they are.
func ExplainMissing(ctx context.Context, c *client.Client, o location.Object, err error) error {
	if protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	if _, deleted := errors.AsType[*client.DeleteMarkerError](err); deleted {
		return app.WithHint(err, "`ashlar ls --versions` lists the versions of the object, and `ashlar undelete` brings one back")
	}
	for _, failed := range c.List(ctx, o.Bucket, client.WithPrefix(strings.TrimSuffix(o.Key, "/")+"/"), client.WithPageSize(1)) {
		if failed == nil {
			return app.WithHint(err, "this is a folder: `ashlar ls` lists what is in it; cp, mv and rm take all of it with -r")
		}
		break
	}
	if b, _ := c.Bucket(ctx, o.Bucket); b.Versioning != client.VersioningOff {
		return app.WithHint(err, "`ashlar ls --versions BUCKET/` lists the objects with their version ids")
	}
	return app.WithHint(err, "`ashlar ls` lists the buckets, and `ashlar ls BUCKET/` what is in one")
}

// Exists reports whether the cluster has an object with the name o, or objects below it.
func Exists(ctx context.Context, c *client.Client, o location.Object) (bool, error) {
	for entry, err := range c.List(ctx, o.Bucket, client.WithPrefix(o.Key), client.WithDelimiter("/"), client.AcceptIncomplete()) {
		if err != nil {
			return false, err
		}
		// The prefix "docs/a" also matches "docs/a-b", which is neither "docs/a" nor
		// below it.
		key := strings.TrimSuffix(o.Key, "/")
		if key == "" || entry.Key() == key || strings.HasPrefix(entry.Key(), key+"/") {
			return true, nil
		}
	}
	return false, nil
}

// ExplainNoTrash adds the reason to the error for an object that is not in the trash, if its bucket keeps nothing.
func ExplainNoTrash(ctx context.Context, c *client.Client, bucket string, err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	b, unread := c.Bucket(ctx, bucket)
	if unread != nil || b.TrashKeep != 0 || b.Versioning != client.VersioningOff {
		return err
	}
	if missing := app.CheckBucketExists(ctx, c, bucket); errors.Is(missing, client.ErrNotFound) {
		return app.WithHint(err, protocol.AsError(missing).Detail)
	}
	return app.WithHint(err, fmt.Sprintf("the trash of %s is off, so only a snapshot (`ashlar snapshot list %[1]s`) or an export can have the object; "+
		"`ashlar bucket set %[1]s --trash 7d` keeps what is deleted from now on", bucket))
}
