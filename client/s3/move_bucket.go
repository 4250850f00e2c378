package s3

import (
	"context"
	"errors"
	"io"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// ViewMovingBucket is for `ashlar minio server`, and is not part of the SDK. It returns a bucket that is moving in from MinIO,
// as S3 clients see it. c acts for d, which may be nil.
func ViewMovingBucket(move *moving.Move, name string, c *client.Client, d client.Delegate) moving.Bucket {
	return movingBucket{name: name, move: move, client: c, delegate: d}
}

type movingBucket struct {
	name     string
	move     *moving.Move
	client   *client.Client
	delegate client.Delegate
}

func (b movingBucket) gateway() *Gateway {
	return &Gateway{cfg: Config{Move: b.move}, client: b.client}
}

// markContext returns the context for calls of the client about the names that Ashlar owns.
func (b movingBucket) markContext(ctx context.Context) (context.Context, error) {
	ctx = context.WithValue(ctx, movingKey{}, true)
	if b.delegate == nil {
		return asGateway(ctx), nil
	}
	d := &delegate{renew: func(ctx context.Context) (access.Ticket, error) {
		if err := b.delegate.RenewTicket(ctx); err != nil {
			return "", err
		}
		renewed, err := access.ParseDelegation(string(b.delegate.Delegation()))
		return renewed.Ticket, err
	}}
	delegation, err := access.ParseDelegation(string(b.delegate.Delegation()))
	if err != nil {
		return nil, err
	}
	return forDelegate(ctx, d), d.change(func(to *access.Delegation) { *to = delegation })
}

func (b movingBucket) ListFolder(ctx context.Context, prefix, after string, limit int) (page []client.VersionEntry, more bool, err error) {
	if ctx, err = b.markContext(ctx); err != nil {
		return nil, false, err
	}
	view := b.move.View(b.name)
	defer view.Close()
	return b.gateway().listMoving(ctx, view, pageQuery{bucket: b.name, listQuery: listQuery{prefix: prefix, delimiter: "/", limit: limit}, after: after})
}

func (b movingBucket) Open(ctx context.Context, name string) (client.Object, io.ReadSeekCloser, error) {
	ctx, err := b.markContext(ctx)
	if err != nil {
		return client.Object{}, nil, err
	}
	original, err := b.move.Find(ctx, b.name, name)
	if err != nil {
		return client.Object{}, nil, explainUnreadable(err)
	}
	if original == nil {
		content, err := b.client.Get(ctx, b.name, name, client.OnDemand())
		if err != nil {
			return client.Object{}, nil, err
		}
		return content.Object(), content, nil
	}
	found := findUnmoved(ctx, b.name, original.Object, "")
	o, err := b.authorizeRead(ctx, found)
	if err == nil {
		err = explainUnreadable(found.stored.Err)
	}
	if err != nil {
		original.Release()
		return client.Object{}, nil, err
	}
	return o, &unmovedContent{ctx: ctx, store: b.move.Store(), original: original, version: found.stored}, nil
}

// authorizeRead is statUnmoved, which trusts a caller without a delegate. But a Deny applies to operators too.
func (b movingBucket) authorizeRead(ctx context.Context, found unmovedVersion) (client.Object, error) {
	if b.delegate == nil {
		_, err := b.client.Stat(ctx, b.name, found.Name)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return client.Object{}, err
		}
	}
	return (&request{gateway: b.gateway()}).statUnmoved(ctx, found, "")
}

// unmovedContent reads a version in MinIO's folders.
type unmovedContent struct {
	ctx      context.Context
	store    *miniofolder.Store
	original *moving.Original
	version  miniofolder.Version
	offset   int64
	// reader is nil until the first Read after a Seek.
	reader io.ReadCloser
}

func (c *unmovedContent) Read(p []byte) (int, error) {
	if c.offset >= c.version.Size {
		return 0, io.EOF
	}
	if c.reader == nil {
		reader, err := c.store.ReadFrom(c.ctx, c.version, c.offset)
		if err != nil {
			return 0, explainUnreadable(err)
		}
		c.reader = reader
	}
	n, err := c.reader.Read(p)
	c.offset += int64(n)
	return n, explainUnreadable(err)
}

func (c *unmovedContent) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += c.offset
	case io.SeekEnd:
		offset += c.version.Size
	}
	if offset < 0 {
		return 0, protocol.Errorf(protocol.InvalidArgument, "an offset must not be negative")
	}
	c.offset = offset
	return offset, c.closeReader()
}

func (c *unmovedContent) closeReader() (err error) {
	if c.reader != nil {
		err = c.reader.Close()
	}
	c.reader = nil
	return err
}

func (c *unmovedContent) Close() error {
	defer c.original.Release()
	return c.closeReader()
}
