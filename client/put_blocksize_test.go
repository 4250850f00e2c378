package client_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestBlockSizeOfBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	const large = 2 << 20
	// cuts reports whether a put of c cuts new content into blocks of this size.
	cuts := func(c *client.Client, size int, opts ...client.Option) bool {
		t.Helper()
		content := randomBytes(w.rng, large+10_000)
		if _, err := c.Put(t.Context(), w.bucket, "film", bytes.NewReader(content), opts...); err != nil {
			t.Fatal(err)
		}
		for block := range slices.Chunk(content, size) {
			if s, err := c.StatBlock(t.Context(), protocol.HashOf(block)); err != nil || len(s.Copies) == 0 {
				return false
			}
		}
		return true
	}
	earlier := w.Open(client.Config{})
	w.createWith(client.BucketChange{})
	if !cuts(earlier, protocol.DefaultBlockSize) {
		t.Error("a bucket without a size does not get the default")
	}
	if b := w.setBucket(w.c, client.BucketChange{BlockSize: new(large)}); b.BlockSize != large {
		t.Errorf("the bucket has the size %d", b.BlockSize)
	}
	// Any metaserver may tell the size, and one may lag.
	wait.Until(t, "a client that has written before learns the size", func() bool { return cuts(earlier, large) })
	wait.Until(t, "the first put of a new client has the size", func() bool { return cuts(w.Open(client.Config{}), large) })
	if !cuts(earlier, 512<<10, client.WithBlockSize(512<<10)) {
		t.Error("the size of a put does not count")
	}
	own := w.Open(client.Config{BlockSize: protocol.DefaultBlockSize})
	if !cuts(own, protocol.DefaultBlockSize) {
		t.Error("the size of a client does not count")
	}
	for _, bad := range []int{-1, 1 << 10, protocol.MaxBlockSize} {
		if _, err := w.c.SetBucket(t.Context(), w.bucket, client.BucketChange{BlockSize: &bad}); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("the size %d: %v", bad, err)
		}
	}
}

func TestCutOfBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	content := randomBytes(w.rng, 4<<20)
	blocks := func(c *client.Client, opts ...client.Option) int {
		t.Helper()
		var s client.Stats
		if _, err := c.Put(t.Context(), w.bucket, "dump", bytes.NewReader(content), append(opts, client.WithStats(&s))...); err != nil {
			t.Fatal(err)
		}
		return int(s.BlocksSent + s.BlocksDeduplicated)
	}
	earlier := w.Open(client.Config{})
	w.createWith(client.BucketChange{})
	const fixed = 4
	ofPut, ofBucket := blocks(earlier, client.CutByContent()), blocks(earlier, client.CutLikeBucket())
	if got := blocks(earlier); got != fixed || ofBucket <= fixed {
		t.Fatalf("%d blocks of a fixed size, and %d by content", got, ofBucket)
	}
	if b := w.setBucket(w.c, client.BucketChange{CutByContent: new(true)}); !b.CutByContent {
		t.Error("the bucket does not cut by content")
	}
	// Any metaserver may tell the way, and one may lag.
	wait.Until(t, "a client that has written before learns the way", func() bool { return blocks(earlier) == ofBucket })
	wait.Until(t, "the first put of a new client cuts by content", func() bool { return blocks(w.Open(client.Config{})) == ofBucket })
	if got := blocks(earlier, client.CutByContent()); got != ofPut {
		t.Errorf("CutByContent has made %d blocks, and now makes %d", ofPut, got)
	}
	if got := blocks(earlier, client.WithBlockSize(protocol.DefaultBlockSize)); got != fixed {
		t.Errorf("a put with a size of its own has %d blocks", got)
	}
	w.setBucket(w.c, client.BucketChange{CutByContent: new(false)})
	wait.Until(t, "the client learns the way back", func() bool { return blocks(earlier) == fixed })
}

func TestBlockSizeOfCluster(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	content := randomBytes(w.rng, 5<<20)
	blocks := func(c *client.Client, opts ...client.Option) int64 {
		t.Helper()
		var s client.Stats
		if _, err := c.Put(t.Context(), w.bucket, "film", bytes.NewReader(content), append(opts, client.WithStats(&s))...); err != nil {
			t.Fatal(err)
		}
		w.get(w.bucket, "film", content)
		return s.BlocksSent + s.BlocksDeduplicated
	}
	set := func(size uint32) error {
		_, err := admin.New(w.c).SetRedundancy(t.Context(), &pb.ClusterSetRequest{DefaultBlockSize: size})
		return err
	}
	before, chunks := blocks(w.c), blocks(w.c, client.CutLikeBucket())
	if err := set(protocol.MaxBlockSize); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a size above the limit: %v", err)
	}
	if err := set(protocol.NewClusterBlockSize); err != nil {
		t.Fatal(err)
	}
	fresh := w.Open(client.Config{})
	if after := blocks(fresh); before != 5 || after != 2 {
		t.Errorf("%d blocks before the change, and %d after it", before, after)
	}
	wait.Until(t, "an open client learns the size", func() bool { return blocks(w.c) == 2 })
	if got := blocks(fresh, client.CutLikeBucket()); got != chunks {
		t.Errorf("content-defined chunking made %d blocks, and now %d", chunks, got)
	}
	if w.setBucket(fresh, client.BucketChange{BlockSize: new(2 << 20)}); blocks(fresh) != 3 {
		t.Error("the bucket's size does not override the cluster's")
	}
}
