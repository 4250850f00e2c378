package rpc

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
)

// TestProgress: OnProgress reports each part of a large body in both directions, and the
// next call on the connection is not watched.
func TestProgress(t *testing.T) {
	const parts = 20
	s := NewServer(ServerConfig{Name: "test", MaxBody: parts * watchedPart})
	s.HandleRaw("/echo", func(ctx *fasthttp.RequestCtx) error {
		ctx.SetBody(ctx.PostBody())
		return nil
	})
	addr := startServer(t, s)
	c := NewClient(ClientConfig{MaxAnswer: parts * watchedPart})
	defer c.Close()
	body := bytes.Repeat([]byte("body"), parts*watchedPart/4)
	var moved atomic.Int64
	for _, watched := range []bool{true, false} {
		req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
		req.Header.SetMethod(fasthttp.MethodPost)
		req.SetBodyRaw(body)
		ctx := t.Context()
		if watched {
			ctx = OnProgress(ctx, func() { moved.Add(1) })
		}
		before := moved.Load()
		if err := c.Do(ctx, addr, "/echo", req, resp); err != nil || !bytes.Equal(resp.Body(), body) {
			t.Fatalf("%d bytes came back, %v", len(resp.Body()), err)
		}
		if n := moved.Load() - before; watched && n <= parts || !watched && n > 0 {
			t.Errorf("watched %v: heard %d times of %d parts", watched, n, parts)
		}
		fasthttp.ReleaseRequest(req)
		fasthttp.ReleaseResponse(resp)
	}
}

func TestBoundByProgressReplacesTheTimeout(t *testing.T) {
	s := NewServer(ServerConfig{Name: "test"})
	s.HandleRaw("/empty", func(*fasthttp.RequestCtx) error { return nil })
	addr := startServer(t, s)
	c := NewClient(ClientConfig{Timeout: time.Nanosecond})
	defer c.Close()
	if err := c.Do(t.Context(), addr, "/empty", &fasthttp.Request{}, &fasthttp.Response{}); err == nil {
		t.Error("a request has outlasted the timeout")
	}
	bounded, end := BoundByProgress(t.Context(), time.Minute, 0)
	defer end()
	if err := c.Do(bounded, addr, "/empty", &fasthttp.Request{}, &fasthttp.Response{}); err != nil {
		t.Error(err)
	}
}
