package gateway

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// maxInProcessResponse bounds the body of a response of InProcess, in bytes.
const maxInProcessResponse = 64 << 10

// InProcess sends requests without a body to the gateway of this process, as if they had arrived at their URL. A server
// in a container or behind a proxy often cannot reach its own public address.
type InProcess struct {
	serving atomic.Pointer[servingGateway]
}

type servingGateway struct {
	handler *front
	// remote is the source address with which access policies are evaluated for in-process requests.
	remote string
}

// attach routes p's requests to handler. It does nothing if p is nil.
func (p *InProcess) attach(handler *front, listener net.Listener) {
	if p == nil {
		return
	}
	remote := "127.0.0.1:0"
	if at, ok := listener.Addr().(*net.TCPAddr); ok && !at.IP.IsUnspecified() {
		remote = at.String()
	}
	p.serving.Store(&servingGateway{handler, remote})
}

// TrackLoad adds a transfer of the console to the load that the gateway reports, as s3.Gateway.TrackLoad does.
func (p *InProcess) TrackLoad(begun s3.Served) (add func(received, sent int), end func(s3.Served)) {
	var started *s3.Gateway
	if g := p.serving.Load(); g != nil {
		started = g.handler.current()
	}
	return started.TrackLoad(begun)
}

// RoundTrip implements http.RoundTripper.
func (p *InProcess) RoundTrip(sent *http.Request) (*http.Response, error) {
	g := p.serving.Load()
	if g == nil {
		return nil, protocol.Errorf(protocol.Unavailable, "the gateway has not started yet; try again")
	}
	r := sent.Clone(sent.Context())
	r.RemoteAddr, r.RequestURI, r.Body = g.remote, r.URL.RequestURI(), http.NoBody
	r.Header.Set("X-Forwarded-Proto", r.URL.Scheme) // remote may be a trusted proxy
	if r.URL.Scheme == "https" {
		r.TLS = &tls.ConnectionState{}
	}
	w := &bufferedResponse{header: http.Header{}}
	g.handler.ServeHTTP(w, r)
	w.WriteHeader(http.StatusOK)
	return &http.Response{StatusCode: w.status, Status: http.StatusText(w.status), Header: w.header, Body: io.NopCloser(&w.body), Request: sent}, nil
}

type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *bufferedResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *bufferedResponse) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }

// Flush implements http.Flusher.
func (w *bufferedResponse) Flush() {}

// Write implements http.ResponseWriter.
func (w *bufferedResponse) Write(p []byte) (int, error) {
	if w.body.Len()+len(p) > maxInProcessResponse {
		return 0, protocol.Errorf(protocol.TooLarge, "an in-process response must be at most %d bytes long", maxInProcessResponse)
	}
	return w.body.Write(p)
}
