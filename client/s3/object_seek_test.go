package s3_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/chance"
)

// player takes some bytes of a response, and then hangs up.
type player struct {
	*httptest.ResponseRecorder
	left int
}

func (p *player) Write(b []byte) (int, error) {
	if len(b) > p.left {
		return 0, io.ErrClosedPipe
	}
	p.left -= len(b)
	return len(b), nil
}

// play lets a player take bytes of the response to r. The gateway aborts a response that it cannot complete.
func play(gateway http.Handler, r *http.Request, bytes int) (status int) {
	p := &player{httptest.NewRecorder(), bytes}
	defer func() {
		if v := recover(); v != nil && v != http.ErrAbortHandler {
			panic(v)
		}
		status = p.Code
	}()
	gateway.ServeHTTP(p, r)
	return p.Code
}

type receivingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c receivingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func TestSeekWithOpenRangeReadsAboutOneBlock(t *testing.T) {
	const block, blocks = 256 << 10, 16
	w, received := newWorld(t), &atomic.Int64{}
	w.c = w.cluster.Open(wrapConns(client.Config{}, func(c net.Conn) net.Conn { return receivingConn{c, received} }))
	w.server = w.serve(s3.Config{})
	w = w.overTLS()
	if _, err := w.c.CreateBucket(t.Context(), "films", client.BucketChange{BlockSize: new(block)}); err != nil {
		t.Fatal(err)
	}
	rng, content := chance.New(t), make([]byte, blocks*block)
	for i := range content {
		content[i] = byte(rng.Uint32())
	}
	etag := w.must(200, "PUT", "/films/plain", string(content)).header.Get("Etag")
	key := redKey
	w.must(200, "PUT", "/films/secret", string(content), key.and()...)
	for name, tc := range map[string]struct {
		path   string
		header []string
	}{
		"plain":    {"/films/plain", nil},
		"If-Range": {"/films/plain", []string{"If-Range", etag}},
		"SSE-C":    {"/films/secret", key.and()},
	} {
		// In the second case, the player continues into the next block.
		for _, offset := range []int{2*block + 1000, 7*block - 2000} {
			header := slices.Concat(tc.header, []string{"Range", fmt.Sprintf("bytes=%d-", offset)})
			r := w.request("GET", tc.path, "", header...)
			sign(r, w.key, time.Now(), "")
			served := httptest.NewRequestWithContext(t.Context(), "GET", r.URL.String(), nil)
			served.Header, served.RequestURI = r.Header, r.URL.RequestURI()
			received.Store(0)
			status := play(w.server.Config.Handler, served, 80<<10)
			if got := received.Load(); status != 206 || got > block*3/2 {
				t.Errorf("%s at %d: status %d after reading %d bytes of blocks of %d", name, offset, status, got, block)
			}
			if got := w.must(206, "GET", tc.path, "", header...).body; got != string(content[offset:]) {
				t.Errorf("%s at %d: the whole range has other content, of %d bytes", name, offset, len(got))
			}
		}
	}
}
