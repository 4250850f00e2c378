package web

import (
	"cmp"
	"io"
	"net/http"
	"time"
)

// stallTimeout is how long a browser may go without sending or receiving data.
const stallTimeout = time.Minute

// response is a ResponseWriter that records what it has sent, and times out if the browser stops reading.
type response struct {
	http.ResponseWriter
	// status is 0 until the response has begun.
	status   int
	err      error
	transfer *transfer
}

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	w.begin(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *response) Write(p []byte) (int, error) {
	w.begin(http.StatusOK)
	n, err := w.ResponseWriter.Write(p)
	w.transfer.add(0, n)
	w.err = cmp.Or(w.err, err)
	return n, err
}

func (w *response) begin(status int) {
	w.status = cmp.Or(w.status, status)
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(stallTimeout))
}

// Unwrap is for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// stallingBody fails if the browser stalls.
type stallingBody struct {
	io.ReadCloser
	conn     *http.ResponseController
	transfer *transfer
}

// Read implements io.Reader.
func (b *stallingBody) Read(p []byte) (int, error) {
	_ = b.conn.SetReadDeadline(time.Now().Add(stallTimeout))
	n, err := b.ReadCloser.Read(p)
	b.transfer.add(n, 0)
	if err == io.EOF { // net/http now reads to see whether the browser leaves, and a timeout would cancel the request
		_ = b.conn.SetReadDeadline(time.Time{})
	}
	return n, err
}
