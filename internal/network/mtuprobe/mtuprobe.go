// Package mtuprobe makes health checks large in both directions. A small request also passes a link that loses large
// packets, such as one with a wrong MTU, on which no transfer would work.
package mtuprobe

import (
	"bufio"
	"context"
	"net"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
)

const (
	// Size is the size of a probe in bytes. It exceeds a jumbo frame, and fits into TCP's initial window, so it takes one
	// round trip.
	Size = 10 << 10
	// Path is served by every rpc.Server, and does nothing.
	Path = "/v1/probe"
	// Header has the padding. A server repeats it in the response to any request.
	Header = "Ashlar-Padding"

	// Patience is the timeout of a probe that is to tell a slow link, or a starved CPU, from a link that loses large packets.
	Patience = 10 * time.Second
	// IdleEvery is the time between two padded checks while nothing is transferred and nothing fails.
	IdleEvery = 2 * time.Minute

	// maxMessage bounds the headers of a probe, and the body of a refusal.
	maxMessage = 64 << 10
)

// Padding is the value of Header.
var Padding = strings.Repeat("0", Size)

// Pad adds Size bytes to a request and to its response.
func Pad(req *fasthttp.Request) { req.Header.Set(Header, Padding) }

// Send sends a padded request on a connection to an rpc.Server, and waits for any response, also a refusal, until ctx
// ends. It closes conn.
func Send(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	var req fasthttp.Request
	req.Header.SetHost("ashlar")
	req.Header.SetRequestURI(Path)
	Pad(&req)
	// A server may refuse the request before it has read all of it. So the response decides, even if the write fails.
	_, _ = conn.Write(req.Header.Header())
	return new(fasthttp.Response).ReadLimitBody(bufio.NewReaderSize(conn, maxMessage), maxMessage)
}

type (
	readinessKey struct{}
	smallKey     struct{}
)

// WithoutPadding returns a context with which client.Client.ProbeNode sends a small request.
func WithoutPadding(ctx context.Context) context.Context {
	return context.WithValue(ctx, smallKey{}, true)
}

// WantsPadding reports whether ctx does not come from [WithoutPadding].
func WantsPadding(ctx context.Context) bool { return ctx.Value(smallKey{}) == nil }

// ForReadiness returns a context with which client.Client.ProbeNode calls the readiness check of a blockserver instead of
// its liveness check. Neither wakes a disk.
func ForReadiness(ctx context.Context) context.Context {
	return context.WithValue(ctx, readinessKey{}, true)
}

// NodePath returns the path of the check that ctx asks for.
func NodePath(ctx context.Context) string {
	if ctx.Value(readinessKey{}) != nil {
		return "/readyz"
	}
	return "/healthz"
}
