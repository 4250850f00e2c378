package client_test

import (
	"bytes"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// pieceSize is just enough for a stripe.
	pieceSize   = 40 << 10
	stripeNodes = 4
)

// newStripeWorld has a bucket with the code 2+2 for writes.
func newStripeWorld(t *testing.T) *world {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(stripeNodes))
	w.c = w.openForStripes(client.Config{})
	code, _ := protocol.NewCode(2, 2)
	wait.Until(t, "the code is accepted", func() bool {
		b, err := w.c.SetBucket(t.Context(), w.bucket, client.BucketChange{Code: &code, CodeWrites: new(true)})
		return err == nil && b.CodeWrites
	})
	return w
}

// openForStripes opens a client that does not fall back to copies when a busy machine delays a connection or a shard.
func (w *world) openForStripes(cfg client.Config) *client.Client {
	cfg.ExchangeTimeout = time.Minute
	c := w.Open(cfg)
	c.SetLateShard(time.Minute)
	c.LiftDialTimeout()
	return c
}

// putOnce stores content from a source that cannot be read again.
func (w *world) putOnce(c *client.Client, name string, content []byte, opts ...client.Option) (s client.Stats) {
	w.t.Helper()
	opts = append(opts, client.WithBlockSize(pieceSize), client.WithStats(&s))
	if _, err := c.Put(w.t.Context(), w.bucket, name, struct{ io.Reader }{bytes.NewReader(content)}, opts...); err != nil {
		w.t.Fatalf("put %s: %v", name, err)
	}
	return s
}

// beforeCommit runs fn when all blocks of a put are stored.
func beforeCommit(fn func()) client.Option {
	return client.WithFinalMetadata(func() (map[string]string, error) { fn(); return nil, nil })
}

func (w *world) filesOn(node int) []string {
	files, err := filepath.Glob(filepath.Join(w.BlockDir(node), "data", "??", "??", "*"))
	if err != nil {
		w.t.Fatal(err)
	}
	return files
}

func (w *world) countFiles() (n int) {
	for node := range stripeNodes {
		n += len(w.filesOn(node))
	}
	return n
}

// wantCoding compares the blocks that were coded, and those that got copies for one reason. No other reason may have any.
func (w *world) wantCoding(s client.Stats, coded int, reason *int64, copied int) {
	w.t.Helper()
	u := s.BytesUncoded
	all := u.Size + u.Tail + u.Known + u.Held + u.Memory + u.Nodes + u.Refused
	if s.BytesCoded/pieceSize != int64(coded) || *reason/pieceSize != int64(copied) || all != *reason {
		w.t.Errorf("want %d coded blocks and %d with copies: %+v", coded, copied, s)
	}
}

func (w *world) loseTwoNodes() {
	for _, node := range w.rng.Perm(stripeNodes)[:2] {
		if err := w.KillBlockserver(node); err != nil {
			w.t.Fatal(err)
		}
	}
}

func TestStripesAtWriteTime(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newStripeWorld(t)
	const blocks = protocol.MaxBlocksPerPage + 5
	paged := randomBytes(w.rng, blocks*pieceSize)
	s := w.putOnce(w.c, "paged", paged)
	w.wantCoding(s, blocks-1, &s.BytesUncoded.Tail, 1)
	if got, want := w.countFiles(), (blocks-1)*2+3; got != want {
		t.Errorf("%d files after the put, not %d", got, want)
	}
	wait.Until(t, "a node has confirmed all parity", func() bool {
		n := w.counters()
		return n.BornStripes == 0 && n.SealedStripes == blocks/2
	})

	fresh := randomBytes(w.rng, 2*pieceSize)
	mixed := slices.Concat(fresh[:pieceSize], paged[:3*pieceSize], fresh, randomBytes(w.rng, 5000))
	s = w.putOnce(w.c, "mixed", mixed)
	if w.wantCoding(s, 2, &s.BytesUncoded.Size, 0); s.BlocksDeduplicated != 4 || s.BytesUncoded.Size == 0 {
		t.Errorf("with duplicates and a short last block: %+v", s)
	}

	halved := func() []byte { return append(randomBytes(w.rng, pieceSize), make([]byte, pieceSize)...) }
	twoSizes := slices.Concat(halved(), randomBytes(w.rng, 2*pieceSize), halved(), randomBytes(w.rng, 2*pieceSize))
	w.put(w.bucket, "two sizes", twoSizes, client.WithBlockSize(2*pieceSize), client.WithStats(&s))
	if s.BytesCoded != s.BytesSent || s.BytesSent > 7*pieceSize {
		t.Errorf("with blocks that compress and others: %+v", s)
	}

	single := randomBytes(w.rng, pieceSize)
	s = w.putOnce(w.c, "single", single)
	w.wantCoding(s, 0, &s.BytesUncoded.Tail, 1)

	w.loseTwoNodes()
	for name, content := range map[string][]byte{"paged": paged, "mixed": mixed, "two sizes": twoSizes, "single": single} {
		w.get(w.bucket, name, content)
	}
}

func TestTailFillsAStripe(t *testing.T) {
	w := newStripeWorld(t)
	const blockSize, half = 512 << 10, 200 << 10
	put := func(bucket, name string, content []byte, hint int) (s client.Stats) {
		t.Helper()
		w.put(bucket, name, content, client.WithBlockSize(blockSize), client.WithSizeHint(int64(hint)), client.WithStats(&s))
		w.get(bucket, name, content)
		return s
	}
	for _, size := range []int{2*half - 1, 3 * half, 2*blockSize + 2*half, 3*blockSize + 1} {
		content := randomBytes(w.rng, size)
		if s := put(w.bucket, "new", content, size); s.BytesCoded < int64(size) || s.BytesUncoded != (client.Uncoded{}) {
			t.Errorf("%d bytes: %+v", size, s)
		}
		wait.Until(t, "the parity is checked", func() bool { return w.counters().BornStripes == 0 })
		if s := put(w.bucket, "again", content, size); s.BytesSent != 0 {
			t.Errorf("%d bytes again: %+v", size, s)
		}
	}

	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, randomBytes(w.rng, 2*half), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var s client.Stats
	if _, err := w.openForStripes(client.Config{}).Put(t.Context(), w.bucket, "file", file, client.WithStats(&s)); err != nil || s.BytesCoded < 2*half {
		t.Errorf("a file without a hint: %v, %+v", err, s)
	}

	known := randomBytes(w.rng, 2*half)
	if s := put("copies", "known", known, len(known)); s.BlocksSent != 1 {
		t.Errorf("in a bucket with copies: %+v", s)
	}
	wait.Until(t, "it has the copies that the code promises", func() bool { return w.countCopies(known, blockSize)[0] == 3 })
	if s := put(w.bucket, "known", known, len(known)); s.BytesSent != 0 {
		t.Errorf("a duplicate from another bucket: %+v", s)
	}
	text := bytes.Repeat(randomBytes(w.rng, 1<<10), 2*half>>10)
	if s := put(w.bucket, "text", text, len(text)); s.BlocksSent != 1 {
		t.Errorf("a tail that compresses: %+v", s)
	}
	for _, size := range []int{5000, half, half + 1, 5 * half} {
		put(w.bucket, "wrong hint", randomBytes(w.rng, size), 2*half)
	}
	if s := put(w.bucket, "long", randomBytes(w.rng, 2*half+4*blockSize), 2*half); s.BlocksSent != 2+4 {
		t.Errorf("what comes after the hint's end does not get full blocks: %+v", s)
	}
	for _, hint := range []int{math.MinInt, -1, 1, math.MaxInt} {
		if s := put(w.bucket, "absurd hint", randomBytes(w.rng, 2*half), hint); s.BlocksSent != 1 {
			t.Errorf("with the hint %d: %+v", hint, s)
		}
	}
}

// TestCutByContentWithCodedWrites: blocks of many sizes get a stripe or enough copies, and are shared in both forms.
func TestCutByContentWithCodedWrites(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newStripeWorld(t)
	w.createWith(client.BucketChange{CutByContent: new(true), BlockSize: new(protocol.MinBucketBlockSize)})
	monday := randomBytes(w.rng, 4<<20)
	tuesday := slices.Insert(slices.Clone(monday), 1<<20, []byte("shifted")...)
	put := func(name string, content []byte) (s client.Stats) {
		t.Helper()
		if _, err := w.c.Put(t.Context(), w.bucket, name, struct{ io.Reader }{bytes.NewReader(content)}, client.WithSizeHint(int64(len(content))), client.WithStats(&s)); err != nil {
			t.Fatal(err)
		}
		return s
	}
	if s := put("monday", monday); s.BytesCoded == 0 || s.BytesUncoded.Tail == 0 {
		t.Errorf("want stripes and copies: %+v", s)
	}
	wait.Until(t, "the parity is checked", func() bool { return w.counters().BornStripes == 0 })
	if s := put("tuesday", tuesday); s.BytesDeduplicated < 3<<20 {
		t.Errorf("shifted content shares little: %+v", s)
	}
	w.loseTwoNodes()
	w.get(w.bucket, "monday", monday)
	w.get(w.bucket, "tuesday", tuesday)
	w.get(w.bucket, "tuesday", tuesday[1e6:3e6], client.WithRange(1e6, 2e6))
}

func TestStripeMemory(t *testing.T) {
	w := newStripeWorld(t)
	content := randomBytes(w.rng, 8*pieceSize)
	s := w.putOnce(w.c, "none", content, client.WithStripeMemory(func(int64) func() { return nil }))
	w.wantCoding(s, 0, &s.BytesUncoded.Memory, 8)
	w.get(w.bucket, "none", content)

	var taken atomic.Bool
	s = w.putOnce(w.c, "one stripe at a time", randomBytes(w.rng, 8*pieceSize), client.WithStripeMemory(func(int64) func() {
		if taken.Swap(true) {
			return nil
		}
		return func() { taken.Store(false) }
	}))
	if w.wantCoding(s, 8, &s.BytesUncoded.Memory, 0); taken.Load() {
		t.Error("the put has kept memory")
	}

	// The budget is one block. The block of the stalled put waits for a partner, and must not have it.
	small := w.openForStripes(client.Config{MemoryBudget: pieceSize * 3 / 2})
	stalled, waits := randomBytes(w.rng, 2*pieceSize), make(chan struct{}, 1)
	out := w.newWriter(t.Context(), small, "stalled", client.WithBlockSize(pieceSize), client.WithStats(&s), client.WithStripeMemory(func(int64) func() {
		waits <- struct{}{}
		return func() {}
	}))
	w.write(out, stalled[:pieceSize+1])
	<-waits
	other := w.putOnce(small, "other", randomBytes(w.rng, 4*pieceSize))
	w.wantCoding(other, 4, &other.BytesUncoded.Memory, 0)
	if w.write(out, stalled[pieceSize+1:]); out.Close() != nil {
		t.Fatal("the stalled put has failed")
	}
	w.wantCoding(s, 2, &s.BytesUncoded.Memory, 0)
}

func TestStripeWithoutANode(t *testing.T) {
	w := newStripeWorld(t)
	w.putOnce(w.c, "before", randomBytes(w.rng, 2*pieceSize))
	if err := w.KillBlockserver(w.rng.IntN(stripeNodes)); err != nil {
		t.Fatal(err)
	}
	content := randomBytes(w.rng, 6*pieceSize)
	s := w.putOnce(w.c, "object", content)
	if u := s.BytesUncoded; s.BytesCoded != 0 || u.Nodes == 0 || u.Nodes+u.Tail != s.BytesSent {
		t.Errorf("%+v", s)
	}
	w.wantCopies(content, 3)
	w.get(w.bucket, "object", content)
}

// wantCopies checks that the commit itself has counted at least n copies of each block.
func (w *world) wantCopies(content []byte, n int) {
	w.t.Helper()
	if copies := w.countCopies(content, pieceSize); slices.Min(copies) < n {
		w.t.Errorf("the blocks have %v copies, and need %d", copies, n)
	}
}

// TestRefusedStripe: a node restarts without its pieces, when the put has neither its buffers nor its source.
func TestRefusedStripe(t *testing.T) {
	w := newStripeWorld(t)
	content := randomBytes(w.rng, 8*pieceSize)
	s := w.putOnce(w.c, "object", content, beforeCommit(func() {
		first := protocol.HashOf(content[:pieceSize])
		for node := range stripeNodes {
			if !slices.Contains(w.filesOn(node), w.copyPath(node, first)) {
				continue
			}
			err := w.KillBlockserver(node)
			for _, file := range w.filesOn(node) {
				_ = os.Remove(file)
			}
			if err != nil || w.RestartBlockserver(t.Context(), node) != nil {
				t.Errorf("node %d has not restarted: %v", node, err)
			}
		}
	}))
	w.wantCoding(s, 0, &s.BytesUncoded.Refused, 8)
	w.wantCopies(content, 3)
	w.get(w.bucket, "object", content)
}

func TestTwoPutsBringTheSameStripe(t *testing.T) {
	w := newStripeWorld(t)
	content := randomBytes(w.rng, 4*pieceSize)
	var first client.Stats
	second := w.putOnce(w.c, "second", content, beforeCommit(func() { first = w.putOnce(w.openForStripes(client.Config{}), "first", content) }))
	w.wantCoding(first, 4, &first.BytesUncoded.Refused, 0)
	w.wantCoding(second, 0, &second.BytesUncoded.Refused, 4)
	w.loseTwoNodes()
	w.get(w.bucket, "first", content)
	w.get(w.bucket, "second", content)
}

func TestPullBringsStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newStripeWorld(t)
	from := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	content := randomBytes(w.rng, 41*pieceSize)
	w.putOnce(from, "object", content)
	var s client.Stats
	if _, err := w.c.Pull(t.Context(), from, w.source("object"), w.bucket, "object", nil, client.WithStats(&s)); err != nil {
		t.Fatal(err)
	}
	w.wantCoding(s, 40, &s.BytesUncoded.Tail, 1)
	w.loseTwoNodes()
	w.get(w.bucket, "object", content)
}
