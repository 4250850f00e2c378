package query

import (
	"context"
	"iter"

	"github.com/ashlar/ashlar/client"
)

// Versions iterates over the versions of one name, the newest first. It takes the options of Client.ListVersions.
func Versions(ctx context.Context, c *client.Client, bucket, name string, opts ...client.Option) iter.Seq2[client.VersionEntry, error] {
	return func(yield func(client.VersionEntry, error) bool) {
		for e, err := range c.ListVersions(ctx, bucket, append(opts, client.WithPrefix(name))...) {
			if err == nil && e.Name != name || !yield(e, err) {
				return
			}
		}
	}
}
