package browse

import (
	"context"
	"io"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

// While a bucket moves in from MinIO, its current objects can be listed, viewed, shared and downloaded.

// openObjects is openPlace for the pages that can show a moving bucket.
func openObjects(r *web.Request) (place, error) {
	p, err := openPlace(r)
	if p.At == "" {
		p.Moving = r.FindMoving(p.Bucket)
	}
	return p, err
}

// openContent returns the object that a request for content names. The caller must close the content.
func openContent(r *web.Request) (client.Object, io.ReadSeekCloser, error) {
	bucket, name, id := r.PathValue("bucket"), param(r, "name"), param(r, "version")
	at, err := versionParam(r, "at")
	if err != nil {
		return client.Object{}, nil, err
	}
	if moving := r.FindMoving(bucket); moving != nil && id == "" && at.IsZero() {
		return moving.Open(r.Context(), name)
	}
	content, err := r.Client.Get(r.Context(), bucket, name, client.WithVersionID(id), client.At(at), client.OnDemand())
	if err != nil {
		return client.Object{}, nil, err
	}
	return content.Object(), content, nil
}

// readMoving is the rest of readObject for the current object in a moving bucket.
func (v *objectView) readMoving(r *web.Request) error {
	o, content, err := v.Moving.Open(r.Context(), v.Name)
	if err != nil {
		return err
	}
	_ = content.Close() // Nothing was read.
	v.Object, v.Current = &o, o.Version
	v.Preview = readPreview(r, o, func(ctx context.Context) (io.ReadCloser, error) {
		_, content, err := v.Moving.Open(ctx, v.Name)
		return content, err
	})
	return nil
}
