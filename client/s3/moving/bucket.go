package moving

import (
	"context"
	"io"
	"time"

	"github.com/ashlar/ashlar/client"
)

// Bucket is a moving bucket as S3 clients see it. Package s3 implements it, with the code of the gateway.
type Bucket interface {
	// ListFolder returns up to limit current objects and folders that have a prefix and follow a name, and whether there are more.
	ListFolder(ctx context.Context, prefix, after string, limit int) (page []client.VersionEntry, more bool, err error)
	// Open returns the current object of a name, and its content, which the caller must close. It reads no content beforehand.
	Open(ctx context.Context, name string) (client.Object, io.ReadSeekCloser, error)
	// TakeExpired gives Ashlar the names in MinIO's folders that lifecycle rules expire now. It returns when more will be due, but at
	// most a day. A name of which something must remain is copied, unless mayCopy says no. One that fails does not stop the others.
	TakeExpired(ctx context.Context, mayCopy func() bool) (next time.Duration, err error)
}
