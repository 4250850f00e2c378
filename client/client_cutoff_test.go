package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/iotest"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

// testCutOff: if the caller's reader fails, Put returns that error and changes nothing.
// This holds for contents of every length and for every error.
func testCutOff(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	old := []byte("as it was")
	for _, size := range []int{0, 1000, 3072, 3073, 4096, 4097, 5000, 1 << 20, 3<<20 + 1000} {
		for _, broken := range []error{io.ErrUnexpectedEOF, io.ErrClosedPipe, fmt.Errorf("reset: %w", io.EOF)} {
			name := fmt.Sprint(size, "-", broken)
			w.put(w.bucket, name, old)
			for _, opts := range [][]client.Option{nil, {client.CutByContent()}} {
				source := io.MultiReader(bytes.NewReader(randomBytes(w.rng, size)), iotest.ErrReader(broken))
				if o, err := w.c.Put(t.Context(), w.bucket, name, source, opts...); !errors.Is(err, broken) {
					t.Errorf("%d bytes and then %v: %d bytes were stored, %v", size, broken, o.Size, err)
				}
				w.get(w.bucket, name, old)
			}
		}
	}
	testCutOffBody(t, w)
}

// testCutOffBody puts the body of an HTTP request whose client disconnects.
func testCutOffBody(t *testing.T, w *world) {
	for _, size := range []int{1000, 3<<20 + 1000} {
		ended := make(chan error, 1)
		s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, err := w.c.Put(t.Context(), w.bucket, "body", r.Body)
			ended <- err
		}))
		conn, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", 2*size)
		_, _ = conn.Write(randomBytes(w.rng, size))
		conn.Close()
		if err := <-ended; !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("a body of %d bytes that broke off after %d: %v", 2*size, size, err)
		}
		if _, err := w.c.Stat(t.Context(), w.bucket, "body"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("%d bytes of a body: %v", size, err)
		}
		s.Close()
	}
}
