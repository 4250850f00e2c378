package remote

import (
	"context"
	"io"
	"iter"
	"net/http"
	"time"
)

// Source is what an import reads: a [Store] or [Folders]. Store documents the methods. They are safe for concurrent use.
type Source interface {
	Host() string
	IsMinIO() bool
	// Reached returns a time that the store's own clock has shown, or zero.
	Reached() time.Time
	Buckets(ctx context.Context) ([]string, error)
	Names(ctx context.Context, l Listing) iter.Seq2[[]Version, error]
	Document(ctx context.Context, v Version, subresource string) ([]byte, error)
	Quota(ctx context.Context, bucket string) (bytes int64, told bool, err error)
	Has(ctx context.Context, v Version) (bool, error)
	Current(ctx context.Context, bucket, name string) (v Version, found bool, err error)
	Parts(ctx context.Context, v Version, count int) ([]Part, error)
	Download(ctx context.Context, v Version) (Download, error)
	Close()
}

// Download is the content of a version, with the headers of a GET. The caller must call Close.
type Download struct {
	io.Reader
	Header http.Header
	Close  func()
	// IsProven means that the reader fails on wrong content.
	IsProven bool
}

// Download is Open for a Source.
func (s *Store) Download(ctx context.Context, v Version) (Download, error) {
	c, err := s.Open(ctx, v)
	return Download{Reader: c, Header: c.Header, Close: c.Close}, err
}
