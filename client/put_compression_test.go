package client_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// logLines returns n bytes of new text.
func (w *world) logLines(n int) (text []byte) {
	for len(text) < n {
		text = fmt.Appendf(text, "user-%d read object-%d in %d ms\n", w.rng.IntN(50), w.rng.Uint64(), w.rng.IntN(20))
	}
	return text[:n]
}

func TestCompression(t *testing.T) {
	w := newStripeWorld(t)
	w.createWith(client.BucketChange{})
	const blockSize = 256 << 10
	contents := map[string][]byte{}
	put := func(name string, content []byte, opts ...client.Option) (s client.Stats) {
		contents[name] = content
		w.put(w.bucket, name, content, append(opts, client.WithBlockSize(blockSize), client.WithStats(&s))...)
		return s
	}
	var sizes []int64
	text := w.logLines(3 * blockSize)
	for i, c := range []client.Compression{client.CompressionBetter, client.CompressionFast, client.CompressionOff} {
		w.setBucket(w.c, client.BucketChange{Compression: &c})
		s := put(c.String(), text[i:][:2*blockSize])
		if sizes = append(sizes, s.BytesSent); s.BytesCoded != s.BytesSent {
			t.Errorf("%s: %+v", c, s)
		}
	}
	if sizes[0] > sizes[1]*99/100 || sizes[1] > blockSize || sizes[2] < 2*blockSize {
		t.Errorf("better, fast and off stored %v bytes", sizes)
	}
	wait.Until(t, "the parity is checked", func() bool { return w.counters().BornStripes == 0 })
	if s := put("duplicate", contents["better"]); s.BytesSent != 0 {
		t.Errorf("a duplicate with another compression: %+v", s)
	}

	// Two puts store the same blocks at different levels.
	raced := w.logLines(2 * blockSize)
	put("outer", raced, beforeCommit(func() { put("inner", raced, client.WithCompression(client.CompressionBetter)) }))

	_, err := w.c.SetBucket(t.Context(), w.bucket, client.BucketChange{Compression: new(client.Compression(3))})
	_, errOfPut := w.c.Put(t.Context(), w.bucket, "bad", bytes.NewReader(raced), client.WithCompression(-1))
	if protocol.KindOf(err) != protocol.InvalidArgument || protocol.KindOf(errOfPut) != protocol.InvalidArgument {
		t.Errorf("unknown levels: %v, %v", err, errOfPut)
	}
	w.loseTwoNodes()
	for name, content := range contents {
		w.get(w.bucket, name, content)
	}
}

// TestCodingOfMixedCompressions: the copies of a block differ in their compression when the leader erasure codes it.
func TestCodingOfMixedCompressions(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newStripeWorld(t)
	const blockSize = 256 << 10
	w.setBucket(w.c, client.BucketChange{CodeWrites: new(false)})
	if _, err := w.c.CreateBucket(t.Context(), "single", client.BucketChange{Redundancy: new(1)}); err != nil {
		t.Fatal(err)
	}
	content := w.logLines(8 * blockSize)
	w.put("single", "text", content, client.WithBlockSize(blockSize), client.WithCompression(client.CompressionOff))
	var s client.Stats
	if w.put(w.bucket, "text", content, client.WithBlockSize(blockSize), client.WithStats(&s)); s.BlocksSent < 8 {
		t.Fatalf("the second put has added no compressed copies: %+v", s)
	}
	if err := w.c.Delete(t.Context(), "single", "text"); err != nil { // Blocks that need copies are not coded.
		t.Fatal(err)
	}
	if _, err := admin.New(w.c).SetWork(t.Context(), &pb.WorkSetRequest{CodeAfterMs: new(uint64(1000))}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "all blocks are coded", func() bool { return w.counters().SealedStripes == 4 })
	w.loseTwoNodes()
	w.get(w.bucket, "text", content)
}
