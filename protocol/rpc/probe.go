package rpc

import (
	"cmp"
	"context"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol/trust"
)

var probeRoute = &route{roles: trust.Open, serve: func(x *exchange) error {
	x.http.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}}

// Probe checks that a new connection to addr, without a relay, carries large packets in both directions.
func (c *Client) Probe(ctx context.Context, addr string) error {
	return c.probePath(ctx, addr, "", DialTimeout)
}

// probePath is a relay.Probe.
func (c *Client) probePath(ctx context.Context, addr, via string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, DialTimeout))
	defer cancel()
	cn, err := c.connect(ctx, addr, via, c.cfg.Servers)
	if err != nil {
		return err
	}
	return mtuprobe.Send(ctx, cn.Conn)
}
