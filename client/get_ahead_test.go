package client_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// testSlowReaders: callers that take nothing, or little, lose their read-ahead to one that is fast, and
// still read everything.
func testSlowReaders(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const blockSize, budget = 4 << 10, 32
	c := w.Open(client.Config{MemoryBudget: budget * blockSize})
	w = &world{Cluster: w.Cluster, t: t, c: c, rng: w.rng, bucket: w.bucket}
	content := bytes.Repeat(randomBytes(w.rng, 8*blockSize), 3*budget/8)
	w.put(w.bucket, "object", content, client.WithBlockSize(blockSize))
	open := func() *client.Reader {
		r, err := c.Get(t.Context(), w.bucket, "object")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Close() })
		return r
	}
	read := func(r *client.Reader) {
		t.Helper()
		at := r.Offset()
		got := make([]byte, blockSize)
		if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, content[at:at+blockSize]) {
			t.Fatalf("the block at %d: %v", at, err)
		}
	}
	slow := make([]*client.Reader, budget)
	held := int64(0)
	for i := range slow {
		slow[i] = open()
		if i%2 == 0 {
			read(slow[i])
		}
		held += slow[i].Ahead()
	}
	if held != budget*blockSize {
		t.Fatalf("the slow readers hold %d bytes of read-ahead", held)
	}
	fast := open()
	most := int64(0)
	for i := range 3 * budget {
		read(fast)
		most = max(most, fast.Ahead())
		if i%budget == 0 {
			read(slow[i/budget])
		}
	}
	if most != (client.DefaultReadAhead+1)*blockSize {
		t.Errorf("the fast reader had at most %d bytes of read-ahead", most)
	}
	for _, r := range slow {
		at := r.Offset()
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[at:]) {
			t.Errorf("a slow reader got %d bytes, %v", len(got), err)
		}
	}
	for _, r := range append(slow, fast) {
		if n := r.Ahead(); n != 0 {
			t.Errorf("a reader at its end holds %d bytes", n)
		}
	}
}

// testEqualReaders: callers of the same speed do not take read-ahead from each other, although there is too
// little for all. Otherwise most blocks would be fetched many times.
func testEqualReaders(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const blockSize, budget, rounds = 4 << 10, 8, 5
	c := w.Open(client.Config{MemoryBudget: budget * blockSize})
	w = &world{Cluster: w.Cluster, t: t, c: c, rng: w.rng, bucket: w.bucket}
	w.put(w.bucket, "object", randomBytes(w.rng, 2*budget*blockSize), client.WithBlockSize(blockSize))
	readers, ahead := make([]*client.Reader, 4*budget), make([]int64, 4*budget)
	for i := range readers {
		r, err := c.Get(t.Context(), w.bucket, "object")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		readers[i], ahead[i] = r, r.Ahead()
	}
	for round := range rounds {
		for i, r := range readers {
			if got := r.Ahead(); got != ahead[i] {
				t.Fatalf("in round %d, reader %d has %d bytes of read-ahead; it had %d", round, i, got, ahead[i])
			}
			if _, err := io.ReadFull(r, make([]byte, blockSize)); err != nil {
				t.Fatal(err)
			}
			ahead[i] = r.Ahead()
		}
	}
}

// TestReadsWhileLookingUp: a reader hands out the blocks that it knows, although no metaserver responds to its request
// for the next ones.
func TestReadsWhileLookingUp(t *testing.T) {
	tier.Need(t, tier.Full) // Close waits for the metaserver that is gone.
	const blockSize = 1 << 10
	w := newWorld(t, ashlartest.WithMetaservers(1))
	content := bytes.Repeat(randomBytes(w.rng, blockSize), protocol.MaxBlocksPerPage+1)
	w.put(w.bucket, "object", content, client.WithBlockSize(blockSize))
	r, err := w.c.Get(t.Context(), w.bucket, "object")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := w.KillMetaserver(0); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, blockSize*protocol.MaxBlocksPerPage)
	if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, content[:len(got)]) {
		t.Error(err)
	}
	if !r.LookingUp() {
		t.Error("the last block of the page came after the lookup of the next page")
	}
}

// testFailedLookup: the metaservers do not respond when the next page of blocks is looked up, but they do before the
// caller needs it.
func testFailedLookup(t *testing.T, w *world) {
	const blockSize = 1 << 10
	content := bytes.Repeat(randomBytes(w.rng, blockSize), protocol.MaxBlocksPerPage+2)
	w.put(w.bucket, "object", content, client.WithBlockSize(blockSize))
	r, err := w.c.Get(t.Context(), w.bucket, "object")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	r.FailLookup(errors.New("no metaserver answers"))
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
		t.Errorf("read %d of %d bytes, %v", len(got), len(content), err)
	}
}
