package client_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/blockindex"
)

func TestVerifiedRanges(t *testing.T) {
	const block, page = 1 << 20, blockindex.PageSize
	w := newWorld(t, ashlartest.WithMetaservers(1))
	// The first block is raw, and the second one compressed.
	content := append(randomBytes(w.rng, block), hex.Dump(randomBytes(w.rng, block/4))[:block-5]...)
	w.put(w.bucket, "object", content, client.WithBlockSize(block))
	get := func(from, length int64) client.Stats {
		return w.get(w.bucket, "object", content[from:from+length], client.WithRange(from, length))
	}
	for _, c := range []struct{ from, length, fetched int64 }{
		{5, 100, page},
		{8*page - 1, 2, 2 * page},
		{block - 1, 2, 2 * page},
		{block + 8*page - 1, 2, 2 * page},
		{2*block - 6, 1, page - 5},
		{1, block, block + page},
	} {
		if got := get(c.from, c.length); got.BytesFetched != c.fetched {
			t.Errorf("%+v: %d bytes were fetched", c, got.BytesFetched)
		}
	}
	for range 5 {
		from, length := block-w.rng.Int64N(block/2), 1+w.rng.Int64N(block/2)
		w.compareWithModel(w.open(w.c, "object", client.WithRange(from, length), client.OnDemand()), bytes.NewReader(content[from:][:length]))
	}

	// ReadAt fetches pages, until a call continues an earlier one.
	r := w.open(w.c, "object", client.OnDemand())
	for _, c := range []struct{ from, fetched int64 }{{9 * page, page}, {page, 2 * page}, {page + 9, 2 * page}, {2 * page, 2*page + block}} {
		got := make([]byte, 100)
		if _, err := r.ReadAt(got, c.from); err != nil || !bytes.HasPrefix(content[c.from:], got) || r.Stats().BytesFetched != c.fetched {
			t.Errorf("%+v: %d bytes were fetched: %v", c, r.Stats().BytesFetched, err)
		}
	}

	// A block whose ranges are read often enters the cache.
	w.c = w.Open(client.Config{CacheSize: 16 << 20})
	for i, fetched := range []int64{page, page, page, page, page, page, page, page, block, 0} {
		if got := get(int64(i)*page, 10); got.BytesFetched != fetched {
			t.Errorf("read %d: %+v", i, got)
		}
	}
}

// Only a range read or the scrub sees a damaged index. The read succeeds, and the index is rewritten.
func TestDamagedIndexIsRepaired(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1))
	content := randomBytes(w.rng, 300_000)
	h := w.put(w.bucket, "object", content).Digest
	w.waitForBlockCopies(h, 3)
	file, err := os.ReadFile(w.copyPath(0, h))
	if err != nil {
		t.Fatal(err)
	}
	const inPageHashes = 200
	file[inPageHashes] ^= 1
	if err := errors.Join(os.WriteFile(w.copyPath(0, h), file, 0o600), w.KillBlockserver(1), w.KillBlockserver(2)); err != nil {
		t.Fatal(err)
	}
	if got := w.get(w.bucket, "object", content[:10], client.WithRange(0, 10)); got.BytesFetched != int64(len(content)) {
		t.Errorf("%d bytes were fetched, want the whole block", got.BytesFetched)
	}
	if err := errors.Join(w.RestartBlockserver(t.Context(), 1), w.RestartBlockserver(t.Context(), 2)); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the copy has a good index", func() bool {
		now, _ := os.ReadFile(w.copyPath(0, h))
		return len(now) == len(file) && now[inPageHashes] != file[inPageHashes]
	})
}
