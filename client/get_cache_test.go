package client_test

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
)

// testCache: what a client reads again comes from its memory, whole or in ranges, as long as the object exists.
func testCache(t *testing.T, w *world) {
	c := w.Open(client.Config{CacheSize: 16 << 20})
	w = &world{Cluster: w.Cluster, t: t, c: c, rng: w.rng, bucket: w.bucket}
	content := randomBytes(w.rng, 3<<20+5)
	w.put(w.bucket, "object", content)
	for i, fetched := range []int64{4, 4, 0, 0} {
		if got := w.get(w.bucket, "object", content); got.BlocksFetched != fetched || got.BlocksCached != 4-fetched {
			t.Errorf("read %d: %+v", i+1, got)
		}
	}
	if used := c.CacheUsed(); used < int64(len(content)) || used > 16<<20 {
		t.Errorf("the cache uses %d bytes", used)
	}
	if got := w.get(w.bucket, "object", content[1<<20-1:1<<20+2], client.WithRange(1<<20-1, 3)); got.BlocksCached != 2 || got.BytesFetched != 0 {
		t.Errorf("a range: %+v", got)
	}
	var readers sync.WaitGroup
	for i := range 8 {
		readers.Go(func() {
			r, err := c.Get(t.Context(), w.bucket, "object", client.WithRange(int64(i), 0))
			if err != nil {
				t.Error(err)
				return
			}
			defer r.Close()
			var got bytes.Buffer
			// The first bytes go through Read, and all others through WriteTo.
			if _, err := io.CopyN(&got, r, int64(i)*300_000); err != nil {
				t.Error(err)
			}
			if _, err := io.Copy(&got, r); err != nil || !bytes.Equal(got.Bytes(), content[i:]) {
				t.Errorf("reader %d: %d bytes, %v", i, got.Len(), err)
			}
		})
	}
	readers.Wait()
	r, err := c.Get(t.Context(), w.bucket, "object")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(r, make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(t.Context(), w.bucket, "object"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.readObject(w.bucket, "object"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a deleted object: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if used := c.CacheUsed(); used != 0 {
		t.Errorf("a closed client uses %d bytes", used)
	}
	// The reader has its block until it is closed.
	if got, err := io.ReadAll(r); !errors.Is(err, client.ErrCanceled) || !bytes.Equal(got, content[10:10+len(got)]) {
		t.Errorf("after Close of the client: %d bytes, %v", len(got), err)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}
