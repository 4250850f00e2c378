package client_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// testPutAtLevel1: labels and the room for Ashlar's own keys are refused until the feature level
// rises. The client need not be opened again then.
func testPutAtLevel1(t *testing.T, w *world) {
	var level atomic.Uint32
	level.Store(1)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.Endpoints()[0]})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path != protocol.PathClusterStatus || r.StatusCode != http.StatusOK {
			return nil
		}
		// Of two values of a field, the later one counts.
		more, err := (&pb.ClusterStatus{FeatureLevel: level.Load()}).MarshalVT()
		r.Body = io.NopCloser(io.MultiReader(r.Body, bytes.NewReader(more)))
		r.Header.Del("Content-Length")
		return err
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	openAtLevel1 := func() *client.Client {
		level.Store(1)
		return w.Open(client.Config{Endpoints: []string{server.Listener.Addr().String()}})
	}
	full := map[string]string{strings.Repeat("k", protocol.MaxUserMetadata): "", "ashlar-mode": "0644"}
	for _, opt := range []client.Option{client.WithLabels("x"), client.WithUserMetadata(full)} {
		c := openAtLevel1()
		if _, err := c.Put(t.Context(), w.bucket, "new", strings.NewReader("x"), opt); protocol.KindOf(err) != protocol.Unsupported {
			t.Errorf("at level 1: %v", err)
		}
		level.Store(2)
		if _, err := c.Put(t.Context(), w.bucket, "new", strings.NewReader("x"), opt); err != nil {
			t.Errorf("at level 2: %v", err)
		}
	}
	if _, err := openAtLevel1().CopyPrefix(t.Context(), w.bucket, "new", w.bucket, "copy"); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a copy of a prefix at level 1: %v", err)
	}
}

// testBlockCount: Put and Copy count blocks as Stat does, however many requests the list of blocks takes.
func testBlockCount(t *testing.T, w *world) {
	const blockSize = 8 << 10
	block := randomBytes(w.rng, blockSize)
	for _, blocks := range []int{0, 1, 3, protocol.MaxBlocksPerPage, 2*protocol.MaxBlocksPerPage + 1} {
		put, errPut := w.c.Put(t.Context(), w.bucket, "put", bytes.NewReader(bytes.Repeat(block, blocks)), client.WithBlockSize(blockSize))
		copied, errCopy := w.c.Copy(t.Context(), client.Source{Bucket: w.bucket, Name: "put"}, w.bucket, "copy")
		stored, errStat := w.c.Stat(t.Context(), w.bucket, "copy")
		if err := errors.Join(errPut, errCopy, errStat); err != nil {
			t.Fatal(err)
		}
		if want := int64(blocks); put.Blocks != want || copied.Blocks != want || stored.Blocks != want {
			t.Errorf("of %d blocks, Put counts %d, Copy %d and Stat %d", want, put.Blocks, copied.Blocks, stored.Blocks)
		}
	}
}
