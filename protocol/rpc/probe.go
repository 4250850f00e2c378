package rpc

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// pathProbe is served by every Server, and does nothing.
	pathProbe = "/v1/probe"
	// headerPadding is repeated in the response to any request.
	headerPadding = "Ashlar-Padding"
)

var padding = strings.Repeat("0", ProbeSize)

var probeRoute = &route{roles: trust.Open, serve: func(x *exchange) error {
	x.http.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}}

// Pad adds ProbeSize bytes to a request and to its response. Servers up to release 0.6 do not pad the response.
func Pad(req *fasthttp.Request) { req.Header.Set(headerPadding, padding) }

// Probe sends a padded request on a connection to a Server, and waits for any response, also a refusal. It closes nc.
func Probe(ctx context.Context, nc net.Conn) error {
	defer nc.Close()
	var req fasthttp.Request
	req.Header.SetHost("ashlar")
	req.Header.SetRequestURI(pathProbe)
	Pad(&req)
	return newConn(nc).exchange(ctx, time.Now().Add(DefaultTimeout), &req, new(fasthttp.Response), maxProblem)
}

// Probe checks that a new connection to addr, without a relay, carries large packets in both directions.
func (c *Client) Probe(ctx context.Context, addr string) error {
	return c.probe(ctx, addr, "", DialTimeout)
}

func (c *Client) probe(ctx context.Context, addr, via string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cn, err := c.connect(ctx, addr, via, c.cfg.Servers)
	if err != nil {
		return err
	}
	return Probe(ctx, cn.Conn)
}
