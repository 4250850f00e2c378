package blocks

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// liveQueryWait is how long a deduplication query (prepare request) may delay the next one. It exceeds the latency of a
// local network, so that queries on such a network are still batched.
const liveQueryWait = 10 * time.Millisecond

// Prepared is what the metaservers say about a block before its upload.
type Prepared struct {
	// Live means that a commit can use the block without an upload. Known means that the metadata has a record of the
	// block, so it cannot be in a new stripe.
	Live, Known bool
}

// Prepare asks the metaservers whether block h is already stored and usable by a commit to bucket. The result is a
// hint: after any error it is zero. Concurrent callers for the same bucket share requests, but no request is delayed to
// wait for more callers.
func (f *Fleet) Prepare(ctx context.Context, bucket string, h protocol.Hash) Prepared {
	return f.asks.ask(ctx, f, bucket, &query[Prepared]{hash: h, mayAskNearest: readproof.Of(ctx) != nil}, (*Fleet).sendLiveBatch)
}

// IsLive reports whether block h is already stored, so that a commit to bucket can reference it without uploading it.
func (f *Fleet) IsLive(ctx context.Context, bucket string, h protocol.Hash) bool {
	return f.Prepare(ctx, bucket, h).Live
}

func (f *Fleet) sendLiveBatch(ctx context.Context, bucket string, batch []*query[Prepared]) {
	packed := make([]byte, 0, len(batch)*protocol.HashSize)
	for _, q := range batch {
		packed = append(packed, q.hash[:]...)
	}
	if !slices.ContainsFunc(batch, func(q *query[Prepared]) bool { return !q.mayAskNearest }) {
		ctx = readproof.With(ctx, &readproof.Proof{}) // A batch belongs to no request, and its response proves nothing.
	}
	a, _ := f.askPrepare(ctx, bucket, packed)
	live, known := a.GetLive(), a.GetKnown()
	for i, q := range batch {
		q.response.Live = len(live) == len(batch) && live[i]
		q.response.Known = q.response.Live || len(known) == len(batch) && known[i]
	}
}

// checkWritable fails if the store served only reads at the last request, and still does. An upload would wait in vain
// for the failed disk.
func (f *Fleet) checkWritable(ctx context.Context) error {
	if bucket := f.refusedBucket.Load(); bucket != nil {
		if _, err := f.askPrepare(ctx, *bucket, nil); readonly.Is(err) {
			return err
		}
	}
	return nil
}

// askPrepare asks which of the blocks in packed (concatenated hashes) a commit to bucket can reference without
// uploading them. It also records the layout version and the bucket's replication settings from the response.
func (f *Fleet) askPrepare(ctx context.Context, bucket string, packed []byte) (*pb.PrepareAnswer, error) {
	var a pb.PrepareAnswer
	err := f.meta.Read(ctx, protocol.PathPrepare, &pb.PrepareRequest{Hashes: packed, Bucket: bucket}, &a)
	if readonly.Is(err) {
		f.refusedBucket.Store(&bucket)
	} else {
		f.refusedBucket.Store(nil)
	}
	if err != nil {
		return nil, err
	}
	f.layouts.noteVersion(a.GetLayoutVersion())
	if takesStripes(&a) {
		f.layouts.needsStripes.Store(true)
	}
	f.needs.noteResponse(bucket, &a)
	return &a, nil
}
