package cmdutil

import (
	"context"
	"errors"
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
