package rpc

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	"github.com/ashlar/ashlar/internal/network/connpair"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
)

// ClientConfig configures a Client. Zero fields mean the defaults in limits.go.
type ClientConfig struct {
	// Cluster is the id of the cluster to talk to. If it is zero, the client adopts the id in the first response and
	// rejects other clusters.
	Cluster protocol.ID
	// Timeout bounds one call, including the wait for a connection. The time that the
	// body needs at MinBodyRate is added. The context may end the call earlier, and one of BoundByProgress
	// replaces the timeout.
	Timeout time.Duration
	// MaxConnsPerHost bounds the connections to one address; further calls wait.
	MaxConnsPerHost int
	// MaxAnswer bounds a response's body, in bytes.
	MaxAnswer int
	// Trust has the certificate for TLS; nil means no TLS. Servers has the roles that a server
	// may have.
	Trust   *trust.Source
	Servers trust.Roles
	// Key is the access key that authenticates requests on TLS connections. Zero means none.
	Key access.Key
	// WrapConn, if it is set, replaces each new TCP connection, before TLS begins.
	WrapConn func(net.Conn) net.Conn
	// Generation, if set and nonzero, returns the only recovery generation (an epoch that a restore or forced quorum
	// raises) whose metaservers the client accepts. Otherwise the client follows the highest one that it has seen.
	Generation func() uint32
	// Relays, if it is set, lets calls go through a metaserver while the direct path to their server fails. Only
	// Ashlar's own clients set it.
	Relays *relay.Paths
	// Pairs has the connections of the servers in this process, which get POST requests without the socket. It may be nil.
	Pairs *connpair.Table
}

// Client sends requests to any number of servers of one cluster. It is safe for
// concurrent use.
type Client struct {
	cfg     ClientConfig
	ids     requestIDs
	cluster atomic.Pointer[pinned]
	// generation is the highest recovery generation seen in a metaserver's response. A restore or forced quorum raises
	// it.
	generation atomic.Uint32

	mu     sync.RWMutex
	hosts  map[string]*host
	closed bool
	sweep  *time.Timer
}

// pinned is the id of the client's cluster and its hexadecimal form.
type pinned struct {
	id     protocol.ID
	digits []byte
}

// NewClient returns a client without connections.
func NewClient(cfg ClientConfig) *Client {
	setDefault(&cfg.Timeout, DefaultTimeout)
	setDefault(&cfg.MaxConnsPerHost, DefaultMaxConnsPerHost)
	setDefault(&cfg.MaxAnswer, protocol.MaxMetaAnswerLevel2)
	c := &Client{cfg: cfg, ids: newRequestIDs(), hosts: map[string]*host{}}
	if !cfg.Cluster.IsZero() {
		c.pinCluster(cfg.Cluster)
	}
	return c
}

// Cluster returns the cluster that the client is pinned to, or zero before the first
// response.
func (c *Client) Cluster() protocol.ID {
	if p := c.cluster.Load(); p != nil {
		return p.id
	}
	return protocol.ID{}
}

func (c *Client) pinnedGeneration() uint32 {
	if c.cfg.Generation == nil {
		return 0
	}
	return c.cfg.Generation()
}

// noteGeneration records the highest recovery generation seen in responses, or rejects one above
// ClientConfig.Generation. A value above protocol.MaxGeneration is invalid and is ignored.
func (c *Client) noteGeneration(addr string, told []byte) error {
	if len(told) == 0 {
		return nil
	}
	theirs, err := strconv.ParseUint(string(told), 10, 32)
	if err != nil || theirs > protocol.MaxGeneration {
		return nil
	}
	if own := c.pinnedGeneration(); own > 0 && uint32(theirs) > own {
		return protocol.Errorf(protocol.UnknownOutcome, "the response of %s is ignored: the server is in cluster generation %d, not %d", addr, theirs, own)
	}
	for met := c.generation.Load(); uint32(theirs) > met; met = c.generation.Load() {
		if c.generation.CompareAndSwap(met, uint32(theirs)) {
			break
		}
	}
	return nil
}

func (c *Client) pinCluster(id protocol.ID) {
	c.cluster.CompareAndSwap(nil, &pinned{id, hex.AppendEncode(nil, id[:])})
}

// Call sends req by POST to http://addr+path and decodes the response into ans, which must
// be empty. Every error is a *protocol.Error: the server's own; Unavailable, Busy or
// Canceled if the request certainly was not executed; UnknownOutcome if it may have been
// (NotExecuted in the package comment).
func (c *Client) Call(ctx context.Context, addr, path string, req, ans Message) error {
	hreq, hresp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(hreq)
	defer fasthttp.ReleaseResponse(hresp)
	body, err := encodeProtobuf(hreq.SwapBody(nil), req)
	if err != nil {
		return err
	}
	hreq.SwapBody(body)
	hreq.Header.SetMethod(fasthttp.MethodPost)
	hreq.Header.SetContentType(protobufType)
	hreq.Header.Set(fasthttp.HeaderAccept, protobufType)
	if err := c.Do(ctx, addr, path, hreq, hresp); err != nil {
		return err
	}
	f := bodyForm(hresp.Header.ContentType(), len(hresp.Body()))
	if err := decode(f, hresp.Body(), ans); err != nil {
		return unknownOutcome(string(hreq.Header.Peek(protocol.HeaderRequest)), "the response cannot be decoded", err)
	}
	return nil
}

// Do sends req to http://addr+path and reads the response into resp. The caller sets
// method, headers and body of req. A response outside 2xx is an error, as in Call, and
// resp may be used only if the error is nil. Bodies are buffered whole, up to
// ClientConfig.MaxAnswer.
func (c *Client) Do(ctx context.Context, addr, path string, req *fasthttp.Request, resp *fasthttp.Response) error {
	return c.send(ctx, addr, path, c.nextID(ctx, addr), req, resp)
}

// send is Do with the id of the request.
func (c *Client) send(ctx context.Context, addr, path string, id []byte, req *fasthttp.Request, resp *fasthttp.Response) error {
	if _, _, err := splitTarget([]byte(path)); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return &protocol.Error{Kind: protocol.Canceled, Detail: "nothing was sent", Err: err}
	}
	h, err := c.host(addr)
	if err != nil {
		return err
	}
	req.Header.SetHost(addr)
	req.Header.SetRequestURI(path)
	req.Header.SetBytesV(protocol.HeaderRequest, id)
	if p := c.cluster.Load(); p != nil {
		req.Header.SetBytesV(protocol.HeaderCluster, p.digits)
	}
	if client, ok := clientaddress.ToSend(ctx); ok {
		req.Header.Set(clientaddress.Header, client.String())
	}
	if met := cmp.Or(c.pinnedGeneration(), c.generation.Load()); met > 0 {
		var digits [10]byte
		req.Header.SetBytesV(protocol.HeaderGeneration, strconv.AppendUint(digits[:0], uint64(met), 10))
	}
	proof := readproof.ToSend(ctx)
	if proof != nil {
		req.Header.Set(readproof.Header, proof.Format())
	}
	err = h.destination.Watch(h.probe, func() error { return c.exchangeWithRetry(ctx, h, req, resp, id) })
	if err != nil {
		return err
	}
	if proof != nil && string(resp.Header.Peek(protocol.HeaderRequest)) == string(id) {
		proof.ReadResponse(resp.Header.Peek(readproof.Header))
	}
	return c.checkResponse(addr, resp, id)
}

// exchangeWithRetry sends req on a connection of h and reads resp. It retries only in the cases of NoSilentRetry in the
// package comment.
func (c *Client) exchangeWithRetry(ctx context.Context, h *host, req *fasthttp.Request, resp *fasthttp.Response, id []byte) error {
	end, streams := deadline{at: time.Now().Add(c.cfg.Timeout)}, req.IsBodyStream()
	if !streams {
		end.at = end.at.Add(timeAtMinRate(len(req.Body())))
	}
	at, hasDeadline := ctx.Deadline()
	isSooner, isBoundByProgress := hasDeadline && at.Before(end.at), ctx.Value(boundKey{}) != nil
	if isSooner || isBoundByProgress {
		end = deadline{at: at, ofCaller: true}
	}
	safe := req.Header.IsGet() || req.Header.IsHead()
	for fresh := false; ; fresh = true {
		cn, err := h.acquire(ctx, end, fresh)
		if err != nil {
			return err
		}
		cn.authorize(req)
		reused := cn.used
		if cn.pair != nil && req.Header.IsPost() && !streams {
			err = cn.exchangeInProcess(ctx, end.at, req, resp, c.cfg.MaxAnswer)
		} else {
			err = cn.exchange(ctx, end.at, req, resp, c.cfg.MaxAnswer)
		}
		sent, received := cn.sent, cn.received
		isSuperseded := err == nil && isUnauthorized(resp) && cn.certificate != c.identifyCertificate()
		h.release(cn, err == nil && !isSuperseded && !req.ConnectionClose() && !resp.ConnectionClose())
		switch {
		case isSuperseded && !fresh && !streams:
			continue
		case err == nil:
			return nil
		case reused && !fresh && !streams && ctx.Err() == nil && (sent == 0 || safe && received == 0) && !isTimeout(err):
			continue
		}
		return explainFailure(ctx, end, string(id), sent, err)
	}
}

// explainFailure turns the error of a broken exchange into one that says whether the
// request can have been executed.
func explainFailure(ctx context.Context, end deadline, id string, sent int64, err error) error {
	ended := ctx.Err()
	if ended == nil && end.ofCaller && isTimeout(err) {
		ended = context.DeadlineExceeded
	}
	switch {
	case sent == 0 && ended != nil:
		return &protocol.Error{Kind: protocol.Canceled, Detail: "nothing was sent", RequestID: id, Err: ended}
	case sent == 0:
		return &protocol.Error{Kind: protocol.Unavailable, Detail: "nothing was sent: " + err.Error(), RequestID: id, Err: err}
	case ended != nil:
		return unknownOutcome(id, "the caller canceled before the response came", ended)
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		return unknownOutcome(id, "the response is larger than this client's limit", err)
	case errors.Is(err, io.EOF), errors.Is(err, fasthttp.ErrConnectionClosed):
		return unknownOutcome(id, "the connection closed before the response", err)
	}
	return unknownOutcome(id, "no response came", err)
}

func unknownOutcome(id, detail string, err error) error {
	return &protocol.Error{Kind: protocol.UnknownOutcome, Detail: detail + ": " + err.Error(), RequestID: id, Err: err}
}

func isUnauthorized(resp *fasthttp.Response) bool {
	return resp.StatusCode() == protocol.Unauthorized.HTTPStatus()
}

func isTimeout(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, fasthttp.ErrTimeout)
}

// mayLackRequestID reports whether resp is the response to a request that the server could
// not read. Such a response need not repeat the request id.
func mayLackRequestID(resp *fasthttp.Response) bool {
	status := resp.StatusCode()
	return resp.ConnectionClose() && (status == fasthttp.StatusBadRequest || status == fasthttp.StatusRequestEntityTooLarge)
}

// checkResponse checks that resp belongs to this request and this cluster, and returns its
// error if it has one.
func (c *Client) checkResponse(addr string, resp *fasthttp.Response, id []byte) error {
	status := resp.StatusCode()
	success := status >= 200 && status < 300
	echoed := resp.Header.Peek(protocol.HeaderRequest)
	if string(echoed) != string(id) && (success || len(echoed) > 0) && !mayLackRequestID(resp) {
		return unknownOutcome(string(id), "the response is for another request", errors.New(protocol.Quote(string(echoed))))
	}
	named := resp.Header.Peek(protocol.HeaderCluster)
	if !success {
		e := readProblem(resp)
		if e.Kind == protocol.WrongCluster {
			// A server that has no cluster yet sends no id. Then the error has only its
			// kind.
			e.Cluster, _ = protocol.ParseID(string(named))
		}
		return e
	}
	if chain := resp.Header.Peek(protocol.HeaderAuthorities); len(chain) > 0 {
		c.cfg.Trust.NoteOutdated(chain)
	}
	p := c.cluster.Load()
	if len(named) == 0 || p != nil && string(p.digits) == string(named) {
		return c.noteGeneration(addr, resp.Header.Peek(protocol.HeaderGeneration))
	}
	theirs, err := protocol.ParseID(string(named))
	if err != nil {
		return unknownOutcome(string(id), "the response has no valid cluster id", err)
	}
	c.pinCluster(theirs)
	if own := c.Cluster(); own != theirs {
		e := protocol.Errorf(protocol.WrongCluster, "%s belongs to cluster %s, not to %s", addr, theirs, own)
		e.Cluster = theirs
		return e
	}
	return c.noteGeneration(addr, resp.Header.Peek(protocol.HeaderGeneration))
}
