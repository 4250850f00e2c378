package bench

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/ashlar/ashlar/client"
)

// store is the bucket that a run measures. It is safe for concurrent use.
type store interface {
	put(ctx context.Context, name string, b []byte) error
	// open reads length bytes from offset on, or the whole object if length is 0.
	open(ctx context.Context, name string, offset, length int) (io.ReadCloser, error)
	stat(ctx context.Context, name string) error
	// count lists all names with this prefix.
	count(ctx context.Context, prefix string) (int, error)
	deleteOne(ctx context.Context, name string) error
	// deleteMany deletes 1 to deleteBatch objects. A missing one counts as deleted.
	deleteMany(ctx context.Context, names []string) error
}

// deleteBatch is the most objects that S3 deletes with one request.
const deleteBatch = 1000

// sdkBucket is the bucket of an sdkStore.
const sdkBucket = "ashlar-bench"

// sdkStore reaches a cluster without a gateway.
type sdkStore struct{ client *client.Client }

func (s sdkStore) put(ctx context.Context, name string, b []byte) error {
	_, err := s.client.Put(ctx, sdkBucket, name, bytes.NewReader(b))
	return err
}

func (s sdkStore) open(ctx context.Context, name string, offset, length int) (io.ReadCloser, error) {
	if length == 0 {
		return s.client.Get(ctx, sdkBucket, name)
	}
	return s.client.Get(ctx, sdkBucket, name, client.WithRange(int64(offset), int64(length)))
}

func (s sdkStore) stat(ctx context.Context, name string) error {
	_, err := s.client.Stat(ctx, sdkBucket, name)
	return err
}

func (s sdkStore) count(ctx context.Context, prefix string) (n int, err error) {
	for _, err := range s.client.List(ctx, sdkBucket, client.WithPrefix(prefix), client.AcceptIncomplete()) {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

func (s sdkStore) deleteOne(ctx context.Context, name string) error {
	return s.client.Delete(ctx, sdkBucket, name)
}

func (s sdkStore) deleteMany(ctx context.Context, names []string) error {
	outcomes, err := s.client.DeleteBatch(ctx, sdkBucket, names)
	for _, outcome := range outcomes {
		if err == nil && !errors.Is(outcome, client.ErrNotFound) {
			err = outcome
		}
	}
	return err
}
