//go:build scenarios

package costs

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
)

// series is a numbered set of objects with random content. Half of the names are hashes below flat/, and the others are
// in order below dated/.
type series struct {
	bucket, prefix string
	seed           uint64
	// blockEvery says that one in so many objects has a block file of 5 to 20 KiB, or none if it is 0. The others are
	// in the metadata, and have from smallestInline to largestInline bytes.
	blockEvery    int
	largestInline int
}

const (
	smallestInline     = 200
	usualLargestInline = 3000
)

func (s series) object(n int) (name string, content []byte) {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], s.seed)
	binary.BigEndian.PutUint64(key[8:], uint64(n))
	source := rand.NewChaCha8(key)
	random := rand.New(source)
	name = fmt.Sprintf("%sdated/%06d/%03d", s.prefix, n/1000, n%1000)
	if isFlat(n) {
		name = fmt.Sprintf("%sflat/%016x%016x", s.prefix, random.Uint64(), random.Uint64())
	}
	size := smallestInline + random.IntN(s.largestInline-smallestInline+1)
	if s.blockEvery > 0 && n/2%s.blockEvery == 0 {
		size = 5<<10 + random.IntN(15<<10)
	}
	content = make([]byte, size)
	_, _ = source.Read(content)
	return name, content
}

func isFlat(n int) bool { return n%2 == 0 }

func (s series) put(ctx context.Context, c *client.Client, n int) error {
	name, content := s.object(n)
	return errorOf(c.Put(ctx, s.bucket, name, bytes.NewReader(content)))
}

func (s series) verify(ctx context.Context, c *client.Client, n int) error {
	name, want := s.object(n)
	r, err := c.Get(ctx, s.bucket, name)
	if err != nil {
		return fmt.Errorf("object %d: %w", n, err)
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%s has other bytes than were written", name)
	}
	return err
}

// callers is high, so that many commits share each log entry and sync. That is the cheapest way to fill a store with
// requests.
const callers = 256

// forEach calls do for 0 to count-1, many at a time.
func forEach(ctx context.Context, count int, do func(ctx context.Context, n int) error) error {
	all, ctx := errgroup.WithContext(ctx)
	for first := range min(callers, count) {
		all.Go(func() error {
			for n := first; n < count; n += callers {
				if err := do(ctx, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return all.Wait()
}
