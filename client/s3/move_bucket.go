package s3

import (
	"context"
	"errors"
	"io"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/moving"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// MovingBucket shows a bucket that is moving in from MinIO as S3 clients see it. It is for `ashlar minio server`.
type MovingBucket struct {
	Name   string
	Move   *moving.Move
	Client *client.Client
	// Delegate is the one for whom Client acts, or nil.
	Delegate client.Delegate
}

func (b MovingBucket) gateway() *Gateway {
	return &Gateway{cfg: Config{Move: b.Move}, client: b.Client}
}

// markContext returns the context for calls of Client about the names that Ashlar owns.
func (b MovingBucket) markContext(ctx context.Context) (context.Context, error) {
	ctx = context.WithValue(ctx, movingKey{}, true)
	if b.Delegate == nil {
		return asGateway(ctx), nil
	}
	d := &delegate{renew: func(ctx context.Context) (access.Ticket, error) {
		if err := b.Delegate.RenewTicket(ctx); err != nil {
			return "", err
		}
		renewed, err := access.ParseDelegation(string(b.Delegate.Delegation()))
		return renewed.Ticket, err
	}}
	delegation, err := access.ParseDelegation(string(b.Delegate.Delegation()))
	if err != nil {
		return nil, err
	}
	return forDelegate(ctx, d), d.change(func(to *access.Delegation) { *to = delegation })
}

// ListFolder returns up to limit current objects and folders that have a prefix and follow a name, and whether there are more.
func (b MovingBucket) ListFolder(ctx context.Context, prefix, after string, limit int) (page []client.VersionEntry, more bool, err error) {
	if ctx, err = b.markContext(ctx); err != nil {
		return nil, false, err
	}
	view := b.Move.View(b.Name)
	defer view.Close()
	return b.gateway().listMoving(ctx, view, pageQuery{bucket: b.Name, listQuery: listQuery{prefix: prefix, delimiter: "/", limit: limit}, after: after})
}

// Open returns the current object of a name, and its content, which the caller must close. It reads no content beforehand.
func (b MovingBucket) Open(ctx context.Context, name string) (client.Object, io.ReadSeekCloser, error) {
	ctx, err := b.markContext(ctx)
	if err != nil {
		return client.Object{}, nil, err
	}
	original, err := b.Move.Find(ctx, b.Name, name)
	if err != nil {
		return client.Object{}, nil, explainUnreadable(err)
	}
	if original == nil {
		content, err := b.Client.Get(ctx, b.Name, name, client.OnDemand())
		if err != nil {
			return client.Object{}, nil, err
		}
		return content.Object(), content, nil
	}
	found := findUnmoved(ctx, b.Name, original.Object, "")
	o, err := b.authorizeRead(ctx, found)
	if err == nil {
		err = explainUnreadable(found.stored.Err)
	}
	if err != nil {
		original.Release()
		return client.Object{}, nil, err
	}
	return o, &unmovedContent{ctx: ctx, store: b.Move.Store(), original: original, version: found.stored}, nil
}

// authorizeRead is statUnmoved, which trusts a caller without a delegate. But a Deny applies to operators too.
func (b MovingBucket) authorizeRead(ctx context.Context, found unmovedVersion) (client.Object, error) {
	if b.Delegate == nil {
		_, err := b.Client.Stat(ctx, b.Name, found.Name)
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
