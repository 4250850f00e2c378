package rpc

import (
	"context"
	"encoding/hex"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

// requestIDs makes request ids from 64 random bits of this process and a counter, so that
// the ids of all servers and clients differ.
type requestIDs struct {
	prefix string
	n      *atomic.Uint64
}

func newRequestIDs() requestIDs {
	return requestIDs{prefix: hex.EncodeToString(securerandom.Bytes(8)) + "-", n: new(atomic.Uint64)}
}

// next returns a new id.
func (r requestIDs) next() []byte {
	id := make([]byte, 0, len(r.prefix)+20)
	return strconv.AppendUint(append(id, r.prefix...), r.n.Add(1), 10)
}

// checkRequestID accepts up to protocol.MaxRequestID printable ASCII bytes
// without spaces.
func checkRequestID(id []byte) error {
	if len(id) > protocol.MaxRequestID {
		return protocol.Errorf(protocol.InvalidArgument, "header %s must be at most %d bytes long, not %d",
			protocol.HeaderRequest, protocol.MaxRequestID, len(id))
	}
	for i, c := range id {
		if c <= ' ' || c > '~' {
			return protocol.Errorf(protocol.InvalidArgument, "header %s must be printable ASCII; byte %d is %q", protocol.HeaderRequest, i, c)
		}
	}
	return nil
}

// requestContext adds to the server's context the request id, whether the body was JSON,
// the connection that the request came from, the client's key, and the request's stopwatch.
type requestContext struct {
	context.Context
	id            string
	json          bool
	conn          net.Conn
	key           any
	watch         *trace.Stopwatch
	clientAddress string
	proof         *readproof.Call
	budgeted      *connlimit.Conn
}

type (
	requestIDKey struct{}
	jsonKey      struct{}
	connKey      struct{}
	keyKey       struct{}
	budgetedKey  struct{}
)

// Value returns the request's own values, else those of the server's context.
func (c *requestContext) Value(key any) any {
	switch key.(type) {
	case requestIDKey:
		return c.id
	case jsonKey:
		return c.json
	case connKey:
		return c.conn
	case budgetedKey:
		return c.budgeted
	case keyKey:
		return c.key
	case clientaddress.ReceivedKey:
		return c.clientAddress
	case readproof.ReceivedKey:
		return c.proof
	case trace.StopwatchKey:
		return c.watch
	}
	return c.Context.Value(key)
}

// context returns the request's context. Its time limit starts when the body has arrived;
// a context requested earlier has a limit of its own.
func (x *exchange) context() context.Context {
	arrived := x.body == nil || x.body.ended
	if x.ctx == nil || arrived && !x.timed {
		timed, end := context.WithTimeout(x.server.base, x.server.cfg.RequestTimeout)
		if before := x.end; before != nil {
			x.end = func() { before(); end() }
		} else {
			x.end = end
		}
		client := string(x.http.Request.Header.Peek(clientaddress.Header))
		x.ctx, x.timed = &requestContext{timed, x.id, x.json, x.http.Conn(), x.key, &x.watch, client, x.proof, x.budgeted()}, arrived
	}
	return x.ctx
}

// RequestID returns the id of the request that ctx belongs to, or "".
func RequestID(ctx context.Context) string {
	if id, ok := ctx.Value(requestIDKey{}).(string); ok {
		return id
	}
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		return x.id
	}
	return ""
}

// Caller returns the IP address that ctx's request came from; the zero Addr if none is known.
func Caller(ctx context.Context) netip.Addr {
	conn, ok := ctx.Value(connKey{}).(net.Conn)
	if !ok {
		return netip.Addr{}
	}
	return addressOf(conn)
}

// IsJSON reports whether the body of ctx's request was JSON.
func IsJSON(ctx context.Context) bool {
	is, _ := ctx.Value(jsonKey{}).(bool)
	return is
}

// Context returns the context of a HandleRaw request. It ends with the request, after
// ServerConfig.RequestTimeout, or when the server closes its connections. The timeout
// starts again when the body has been read; call Context again then.
func Context(ctx *fasthttp.RequestCtx) context.Context {
	if x, ok := ctx.UserValue(exchangeKey{}).(*exchange); ok {
		return x.context()
	}
	return context.Background()
}

// Target returns the path and query of a HandleRaw request exactly as in the request
// line, after the checks of splitTarget. They alias the connection's buffers.
func Target(ctx *fasthttp.RequestCtx) (path, query []byte) {
	if x, ok := ctx.UserValue(exchangeKey{}).(*exchange); ok {
		return x.path, x.query
	}
	return nil, nil
}
