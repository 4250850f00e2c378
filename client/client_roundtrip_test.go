package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// put stores content and checks the response.
func (w *world) put(bucket, name string, content []byte, opts ...client.Option) client.Object {
	w.t.Helper()
	obj, err := w.c.Put(w.t.Context(), bucket, name, bytes.NewReader(content), opts...)
	if err != nil {
		w.t.Fatalf("put %s: %v", name, err)
	}
	if obj.Size != int64(len(content)) || obj.Digest != protocol.HashOf(content) || obj.Version.IsZero() {
		w.t.Fatalf("put %s answered %+v", name, obj)
	}
	return obj
}

// putMany puts n objects of one byte, many at a time.
func (w *world) putMany(n int, name func(i int) string) {
	w.t.Helper()
	var wg sync.WaitGroup
	for first := range 30 {
		wg.Go(func() {
			for i := first; i < n; i += 30 {
				if _, err := w.c.Put(w.t.Context(), w.bucket, name(i), strings.NewReader("x")); err != nil {
					w.t.Errorf("put %s: %v", name(i), err)
				}
			}
		})
	}
	wg.Wait()
}

// get reads an object, compares it with want and returns the statistics.
func (w *world) get(bucket, name string, want []byte, opts ...client.Option) client.Stats {
	w.t.Helper()
	r, err := w.c.Get(w.t.Context(), bucket, name, opts...)
	if err != nil {
		w.t.Fatalf("get %s: %v", name, err)
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err != nil {
		w.t.Fatalf("get %s: after %d bytes: %v", name, len(got), err)
	}
	if !bytes.Equal(got, want) {
		w.t.Fatalf("get %s: %d bytes are not the %d that were put", name, len(got), len(want))
	}
	return r.Stats()
}

func testRoundTrip(t *testing.T, w *world) {
	for _, size := range []int{0, 1, 3072, 3073, 4096, 4097, 1<<20 - 1, 1 << 20, 1<<20 + 1, 5<<20 + 7} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			content := randomBytes(w.rng, size)
			name := fmt.Sprint("size/", size)
			put := w.put(w.bucket, name, content)
			w.get(w.bucket, name, content)
			stat, err := w.c.Stat(t.Context(), w.bucket, name)
			if err != nil || stat.Size != int64(size) || stat.Digest != put.Digest || stat.Version != put.Version {
				t.Errorf("stat %+v, %v; put %+v", stat, err, put)
			}
			if stat.Inline != put.Inline {
				t.Errorf("inline: stat %v, put %v", stat.Inline, put.Inline)
			}
		})
	}
}

// testFinalMetadata: metadata of the content is stored with it, or nothing is stored.
func testFinalMetadata(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	for _, size := range []int{0, 4097, 5<<20 + 7} {
		content, name := randomBytes(w.rng, size), fmt.Sprint(size)
		src := bytes.NewReader(content)
		final := client.WithFinalMetadata(func() (map[string]string, error) {
			return map[string]string{"unread": fmt.Sprint(src.Len())}, nil
		})
		w.put(w.bucket, name, content)
		if _, err := w.c.Put(t.Context(), w.bucket, name, src, client.WithUserMetadata(map[string]string{"a": "b", "unread": "all"}), final); err != nil {
			t.Fatal(err)
		}
		stat, err := w.c.Stat(t.Context(), w.bucket, name)
		if err != nil || len(stat.UserMetadata) != 2 || stat.UserMetadata["unread"] != "0" || stat.UserMetadata["a"] != "b" {
			t.Errorf("%d bytes: %v, %v", size, stat.UserMetadata, err)
		}
		broken := errors.New("broken")
		for _, more := range []map[string]string{nil, {"long": strings.Repeat("x", protocol.MaxUserMetadata)}} {
			_, err := w.c.Put(t.Context(), w.bucket, name, bytes.NewReader(content), client.WithFinalMetadata(func() (map[string]string, error) {
				if more == nil {
					return nil, broken
				}
				return more, nil
			}))
			if !errors.Is(err, broken) && !errors.Is(err, client.ErrTooLarge) {
				t.Errorf("%d bytes, with metadata that cannot be stored: %v", size, err)
			}
		}
		if after, err := w.c.Stat(t.Context(), w.bucket, name); err != nil || after.Version != stat.Version {
			t.Errorf("%d bytes: the object has changed, %v", size, err)
		}
	}
}
