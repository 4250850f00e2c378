package client

import (
	"context"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// ProbeNode sends one health check to the blockserver at an address from Status, and returns the time of its clock, exact
// to a second or two. The error is Unavailable if this client cannot connect to it. The request and the response are
// padded, so the check also fails on a link that loses large packets.
func (c *Client) ProbeNode(ctx context.Context, address string) (time.Time, error) {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return time.Time{}, err
	}
	defer end()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	rpc.Pad(req)
	if err := c.probes.Do(ctx, address, "/healthz", req, resp); err != nil {
		return time.Time{}, err
	}
	now, err := http.ParseTime(string(resp.Header.Peek(fasthttp.HeaderDate)))
	if err != nil {
		return now, protocol.Errorf(protocol.Internal, "the response of %s has no valid date: %w", address, err)
	}
	return now, nil
}

// ProbeTransfer calls the readiness check of a blockserver with a padded request and response, and wakes no disk. It
// fails if the blockserver is not ready, or if the link to it loses large packets.
func (c *Client) ProbeTransfer(ctx context.Context, address string) error {
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return err
	}
	defer end()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	rpc.Pad(req)
	return c.probes.Do(ctx, address, "/readyz", req, resp)
}
