package blocks

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// maxAsk bounds the block hashes in one batched request.
const maxAsk = 256

// asker hides queries from the importers of Fleet, each of which would compile its generic methods again.
type asker[A any] interface {
	ask(ctx context.Context, f *Fleet, bucket string, q *query[A], send sendBatch[A]) A
}

// queries batches queries about single blocks into shared requests. Queries that arrive while a request about their
// bucket runs go into the next one.
type queries[A any] struct {
	// maxWait, unless it is 0, is how long a request keeps the next one waiting. On a high-latency link, each caller
	// would otherwise wait for two round trips.
	maxWait time.Duration

	mu sync.Mutex
	// waiting has an entry for each bucket with a running sendAll.
	waiting map[string][]*query[A]
}

type query[A any] struct {
	hash protocol.Hash
	// version is used by touch requests: the node raises its copy's version to at least this, which protects the copy
	// from earlier garbage collection decisions.
	version protocol.Version
	// mayAskNearest is set for the prepare request of an S3 request, which the nearest metaserver may serve.
	mayAskNearest bool
	response      A
	done          chan struct{}
}

// sendBatch sends a batch of queries in one request and stores each response that it gets in its query.
type sendBatch[A any] func(f *Fleet, ctx context.Context, bucket string, batch []*query[A])

// ask queues q for the bucket's next batch and waits for the response. It returns the zero value if ctx is done first.
func (s *queries[A]) ask(ctx context.Context, f *Fleet, bucket string, q *query[A], send sendBatch[A]) (none A) {
	q.done = make(chan struct{})
	s.mu.Lock()
	if s.waiting == nil {
		s.waiting = map[string][]*query[A]{}
	}
	list, running := s.waiting[bucket]
	s.waiting[bucket] = append(list, q)
	s.mu.Unlock()
	if !running {
		f.work.Go(func() { s.sendAll(f, bucket, send) })
	}
	select {
	case <-q.done:
		return q.response
	case <-ctx.Done():
		return none
	}
}

// sendAll sends requests for bucket until no caller waits.
func (s *queries[A]) sendAll(f *Fleet, bucket string, send sendBatch[A]) {
	for {
		s.mu.Lock()
		list := s.waiting[bucket]
		n := min(len(list), maxAsk)
		if n == 0 {
			delete(s.waiting, bucket)
			s.mu.Unlock()
			return
		}
		s.waiting[bucket] = list[n:]
		s.mu.Unlock()
		request := func() {
			ctx, cancel := context.WithTimeout(f.ctx, f.cfg.ExchangeTimeout)
			defer cancel()
			send(f, ctx, bucket, list[:n:n])
			for _, q := range list[:n] {
				close(q.done)
			}
		}
		if s.maxWait == 0 {
			request()
			continue
		}
		f.work.Go(request)
		select {
		case <-list[n-1].done:
		case <-time.After(s.maxWait):
		}
	}
}
