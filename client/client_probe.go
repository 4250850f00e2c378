package client

import (
	"context"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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
	if mtuprobe.WantsPadding(ctx) {
		mtuprobe.Pad(req)
	}
	if err := c.probes.Do(ctx, address, mtuprobe.NodePath(ctx), req, resp); err != nil {
		return time.Time{}, err
	}
	now, err := http.ParseTime(string(resp.Header.Peek(fasthttp.HeaderDate)))
	if err != nil {
		return now, protocol.Errorf(protocol.Internal, "the response of %s has no valid date: %w", address, err)
	}
	return now, nil
}

// BadLinks returns this client's links to blockservers and metaservers that are slow or broken, for the report of a gateway.
// From the first call on, the client probes all metaservers, and each link on which a transfer has failed until it works again.
func (c *Client) BadLinks() []*pb.Link {
	return c.links.BadLinks(c.Metaservers(), uint64(c.stats.blocksSent.Load()+c.stats.blocksFetched.Load()))
}
