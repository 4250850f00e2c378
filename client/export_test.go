package client

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// WrapConns returns cfg with a function that replaces each new TCP connection to a server.
func (cfg Config) WrapConns(wrap func(net.Conn) net.Conn) Config {
	cfg.wrapConn = wrap
	return cfg
}

// SetKeepAlive sets how often a running upload sends a request to keep its session open.
func (c *Client) SetKeepAlive(d time.Duration) { c.keepAlive = d }

// SetAbortTimeout sets how long requests about an upload may continue after it was given up.
func (c *Client) SetAbortTimeout(d time.Duration) { c.abortTimeout = d }

// SetLateShard sets how long a put waits for the last shards of a stripe before it stores copies instead.
func (c *Client) SetLateShard(d time.Duration) { c.fleet.LateShard = d }

// LiftDialTimeout lets a connection to a blockserver take as long as its request may, instead of rpc.DialTimeout.
func (c *Client) LiftDialTimeout() { c.fleet.SetDoer(patientDialer{c.nodes}) }

type patientDialer struct{ *rpc.Client }

func (d patientDialer) Do(ctx context.Context, addr, path string, req *fasthttp.Request, resp *fasthttp.Response) error {
	for {
		err := d.Client.Do(ctx, addr, path, req, resp)
		failed, _ := errors.AsType[*net.OpError](err)
		isDialTimeout := failed != nil && failed.Op == "dial" && failed.Timeout()
		if !isDialTimeout || ctx.Err() != nil {
			return err
		}
	}
}

// Ahead returns how many bytes r uses of the budget for read-ahead.
func (r *Reader) Ahead() int64 {
	b := r.client.getBudget
	b.mu.Lock()
	defer b.mu.Unlock()
	return r.share.used
}

// Ahead returns how many bytes all Readers use of the budget for read-ahead.
func (c *Client) Ahead() int64 {
	c.getBudget.mu.Lock()
	defer c.getBudget.mu.Unlock()
	return c.getBudget.used
}

// HasFetched reports whether all blocks that r has requested have arrived.
func (r *Reader) HasFetched() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.fetches {
		select {
		case <-f.done:
		default:
			return false
		}
	}
	return true
}

// Kept returns how many blocks r keeps for ReadAt.
func (r *Reader) Kept() int {
	r.kept.mu.Lock()
	defer r.kept.mu.Unlock()
	return len(r.kept.blocks)
}

// LookingUp reports whether r waits for the response with its next page of blocks.
func (r *Reader) LookingUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lookup == nil {
		return false
	}
	select {
	case <-r.lookup.done:
		return false
	default:
		return true
	}
}

// FailLookup puts a failed early lookup into r, which must not have asked for its next page of blocks yet.
func (r *Reader) FailLookup(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lookup = &pageLookup{early: true, done: make(chan struct{}), err: err}
	close(r.lookup.done)
}

// SetHoldAfter sets how long a read of one page of blocks continues before it holds them.
func (c *Client) SetHoldAfter(d time.Duration) { c.holdAfter = d }

// GetAround is Get for a read of one page of blocks. It calls happens between the lookup and the hold.
func (c *Client) GetAround(ctx context.Context, bucket, name string, happens func()) (*Reader, error) {
	first, err := c.lookupObject(ctx, &pb.LookupRequest{Bucket: bucket, Name: name})
	if err != nil {
		return nil, err
	}
	c.holdAfter = time.Hour
	r, err := c.Get(ctx, bucket, name)
	if err == nil {
		happens()
		r.holdLater(0, first)
	}
	return r, err
}
