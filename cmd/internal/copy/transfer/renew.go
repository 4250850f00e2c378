package transfer

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

// Renew applies the bucket's replication factor to the objects whose names begin with o.Key.
func Renew(ctx context.Context, c *client.Client, o location.Object, p *terminal.Progress) (done report.Renewed, err error) {
	for e, err := range c.List(ctx, o.Bucket, client.WithPrefix(o.Key)) {
		if err != nil {
			return done, err
		}
		p.AddTotal(e.Size)
		renewed, err := c.Renew(ctx, e.Bucket, e.Name)
		p.Add(e.Size)
		switch {
		case errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrPreconditionFailed):
			// Somebody deleted or replaced the object meanwhile. A replacement already has
			// the bucket's current replication factor.
			continue
		case err != nil:
			return done, err
		}
		done.Seen++
		if e.Version.Less(renewed.Version) {
			done.Renewed++
			done.Bytes += renewed.Size
		}
	}
	return done, nil
}
