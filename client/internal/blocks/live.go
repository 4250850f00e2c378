package blocks

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// livePatience is longer than a prepare request takes in a local network, so there they stay shared.
const livePatience = 10 * time.Millisecond

// IsLive reports whether a commit to bucket can use h without an upload. It is a hint:
// after any error it returns false. Simultaneous callers for the same bucket share
// requests, and no request is delayed to wait for more callers.
func (f *Fleet) IsLive(ctx context.Context, bucket string, h protocol.Hash) bool {
	return f.asks.ask(ctx, f, bucket, &query[bool]{hash: h}, (*Fleet).sendLiveBatch)
}

func (f *Fleet) sendLiveBatch(ctx context.Context, bucket string, batch []*query[bool]) {
	packed := make([]byte, 0, len(batch)*protocol.HashSize)
	for _, q := range batch {
		packed = append(packed, q.hash[:]...)
	}
	live, err := f.askPrepare(ctx, bucket, packed)
	for i, q := range batch {
		q.response = err == nil && len(live) == len(batch) && live[i]
	}
}

// askPrepare asks which of the packed hashes are live for bucket. It also records the
// layout version and the bucket's need from the response.
func (f *Fleet) askPrepare(ctx context.Context, bucket string, packed []byte) ([]bool, error) {
	var a pb.PrepareAnswer
	if err := f.meta.Read(ctx, protocol.PathPrepare, &pb.PrepareRequest{Hashes: packed, Bucket: bucket}, &a); err != nil {
		return nil, err
	}
	f.layouts.noteVersion(a.GetLayoutVersion())
	f.needs.noteResponse(bucket, &a)
	return a.GetLive(), nil
}
