package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// storeOnce calls store until it succeeds, through outages. After an unknown outcome it looks at the object first, so
// that a versioned bucket gets no second version. isOurs reports whether a new object has the intended content.
func storeOnce(
	ctx context.Context, c *client.Client, bucket, name string, store func() (client.Object, error), isOurs func(client.Object) bool,
) (o client.Object, err error) {
	before := c.Seen()
	err = outage.ForCluster(c).DoWrite(ctx, func() (err error) {
		o, err = store()
		return err
	}, func() (bool, error) {
		found, err := c.Stat(ctx, bucket, name, client.AcceptIncomplete())
		switch {
		case errors.Is(err, client.ErrNotFound):
			return false, nil
		case errors.Is(err, client.ErrUnauthorized): // A key may be allowed only to write.
			return false, checkRepeatable(ctx, c, bucket, name)
		case err != nil || !before.Less(cmp.Or(found.First, found.Version)) || !isOurs(found):
			return false, err
		}
		o = found
		return true, nil
	})
	return o, err
}

// checkRepeatable returns nil if a second write would only replace the first.
func checkRepeatable(ctx context.Context, c *client.Client, bucket, name string) error {
	b, err := c.Bucket(ctx, bucket)
	if errors.Is(err, client.ErrUnauthorized) || err == nil && b.Versioning == client.VersioningEnabled {
		return protocol.Errorf(protocol.UnknownOutcome, "the response to the write of %s was lost, and this key may not read whether it has taken effect; "+
			"check with another key, or repeat the command, which may add a second version", protocol.Quote(bucket+"/"+name))
	}
	return err
}

// CopyContent writes the whole object of r to w, through outages. It continues where it was, so w may be a pipe. opts
// must find the same version as they did for r.
func CopyContent(ctx context.Context, c *client.Client, w io.Writer, r *client.Reader, opts ...client.Option) (done int64, err error) {
	o, isFirst := r.Object(), true
	for {
		var interrupted bool
		err = outage.ForCluster(c).Do(ctx, func() (err error) {
			if !isFirst {
				if r, err = c.Get(ctx, o.Bucket, o.Name, append(slices.Clip(opts), client.WithRange(done, 0))...); err != nil {
					return err
				}
				defer r.Close()
				if now := r.Object(); cmp.Or(now.First, now.Version) != cmp.Or(o.First, o.Version) {
					return protocol.Errorf(protocol.Changed, "%s was replaced while it was read; copy it again", protocol.Quote(o.Name))
				}
			}
			isFirst = false
			n, err := io.Copy(w, r)
			done += n
			interrupted = n > 0 && outage.IsTemporary(err)
			if interrupted {
				return nil // Progress renews the budget.
			}
			return err
		})
		if err != nil || !interrupted {
			return done, err
		}
	}
}
