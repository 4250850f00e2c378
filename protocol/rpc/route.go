package rpc

import (
	"bytes"
	"context"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust"
)

// route describes how one path is served.
type route struct {
	post    bool
	maxBody int
	// checkHeaders checks the headers of a request with Expect: 100-continue; nil accepts all.
	checkHeaders func(x *exchange) error
	serve        func(x *exchange) error
	// answer serves one protobuf request of a batch. It is nil for routes registered with HandleRaw.
	answer func(ctx context.Context, body []byte) ([]byte, error)
	// roles has the roles that may use the route, if the server has TLS.
	roles trust.Roles
	// waits is set if requests block on purpose, so they are not logged as slow (AllowWaiting).
	waits bool
}

// routes finds the route of a raw path: an exact match, else the longest prefix.
type routes struct {
	exact    map[string]*route
	prefixes []prefixRoute
	roles    trust.Table
	// builtIn has the routes of this package, which are in no table of roles.
	builtIn map[string]*route
}

type prefixRoute struct {
	prefix string
	route  *route
}

func (r *routes) add(path string, to *route) {
	to.roles = r.roles[path]
	if !strings.HasSuffix(path, "/") {
		r.exact[path] = to
		return
	}
	r.prefixes = append(r.prefixes, prefixRoute{path, to})
}

// getRegistered returns the route registered for path, or nil.
func (r *routes) getRegistered(path string) *route {
	for _, p := range r.prefixes {
		if p.prefix == path {
			return p.route
		}
	}
	return r.exact[path]
}

func (r *routes) find(path []byte) *route {
	if to := r.exact[string(path)]; to != nil {
		return to
	}
	if to := r.builtIn[string(path)]; to != nil {
		return to
	}
	var best prefixRoute
	for _, p := range r.prefixes {
		if len(p.prefix) > len(best.prefix) && strings.HasPrefix(string(path), p.prefix) {
			best = p
		}
	}
	return best.route
}

// Handle registers fn for POST requests on path. Content-Type and Accept choose between protobuf and JSON. fn owns the
// decoded request. Its response is encoded right after it returns. An error is sent as an RFC 9457 problem document.
func Handle[Q any, PQ interface {
	*Q
	Message
}, A Message](s *Server, path string, fn func(ctx context.Context, req PQ) (A, error),
) {
	r := &route{post: true, checkHeaders: checkMedia}
	r.serve = func(x *exchange) error {
		h := &x.http.Request.Header
		body, reserved, err := x.wholeBody(r)
		if err != nil {
			return err
		}
		defer x.giveBack(reserved)
		if len(body) > 0 {
			if err := checkMedia(x); err != nil {
				return err
			}
		}
		req, f := PQ(new(Q)), bodyForm(h.ContentType(), len(body))
		x.json = f == formJSON
		end, err := x.beginDecoding(len(body))
		if err != nil {
			s.busy.Add(1)
			return err
		}
		defer end()
		ctx := x.context()
		if f == formProtobuf {
			if ctx, body, err = cutDelegation(ctx, body); err != nil {
				return err
			}
		}
		if err := decodeWithin(x.budgeted(), f, body, req); err != nil {
			return err
		}
		answer, err := fn(ctx, req)
		if err != nil {
			return err
		}
		x.hasReplied = true
		return Reply(x.http, fasthttp.StatusOK, answer)
	}
	r.answer = func(ctx context.Context, body []byte) ([]byte, error) {
		ctx, body, err := cutDelegation(ctx, body)
		if err != nil {
			return nil, err
		}
		req := PQ(new(Q))
		budgeted, _ := ctx.Value(budgetedKey{}).(*connlimit.Conn)
		if err := decodeWithin(budgeted, formProtobuf, body, req); err != nil {
			return nil, err
		}
		answer, err := fn(ctx, req)
		if err != nil {
			return nil, err
		}
		return encodeProtobuf(nil, answer)
	}
	s.routes.add(path, r)
}

// beginDecoding waits until the server has memory for the message in a body of this size.
func (x *exchange) beginDecoding(size int) (end func(), err error) {
	if size > smallBody {
		defer x.watch.Begin(trace.Queue).End()
	}
	return x.server.decoding.begin(x.context(), x.sender, size)
}

// HandleRaw registers fn for every method on path, and for all paths below it if path ends in "/". fn must not keep the
// context or any bytes reached from it after it returns. If fn fails, an error response replaces anything that it has
// written.
func (s *Server) HandleRaw(path string, fn func(ctx *fasthttp.RequestCtx) error) {
	s.routes.add(path, &route{serve: func(x *exchange) error {
		x.http.SetUserValue(exchangeKey{}, x)
		return fn(x.http)
	}})
}

// LimitBody sets the largest body of a registered path, in bytes, in place of
// ServerConfig.MaxBody.
func (s *Server) LimitBody(path string, most int) {
	s.routes.getRegistered(path).maxBody = most
}

// Reply writes m with status, as protobuf or JSON, whichever the request accepts.
func Reply(ctx *fasthttp.RequestCtx, status int, m Message) error {
	h := &ctx.Request.Header
	f := responseForm(h)
	body, err := encode(f, ctx.Response.SwapBody(nil)[:0], m)
	if err != nil {
		return err
	}
	ctx.Response.SwapBody(body)
	ctx.Response.SetStatusCode(status)
	if f == formProtobuf {
		ctx.Response.Header.SetContentType(protobufType)
	} else {
		ctx.Response.Header.SetContentType(jsonType)
	}
	return nil
}

// originForm removes scheme and host from a target in absolute form, which clients send
// to proxies (RFC 9112, 3.2.2). It returns any other target unchanged.
func originForm(target []byte) []byte {
	if len(target) == 0 || target[0] == '/' {
		return target
	}
	scheme, rest, found := bytes.Cut(target, []byte("://"))
	if !found || !bytes.EqualFold(scheme, []byte("http")) && !bytes.EqualFold(scheme, []byte("https")) {
		return target
	}
	end := bytes.IndexAny(rest, "/?#")
	switch {
	case end == 0 || len(rest) == 0:
		return target // there is no host
	case end < 0:
		return []byte("/")
	case rest[end] == '/':
		return rest[end:]
	}
	return append([]byte("/"), rest[end:]...)
}

// splitTarget splits the target of a request line at the first '?' into path and query,
// without decoding them. It accepts only plain paths (RFC 9112, 3.2.1): no escapes, no
// dot segments, no empty segments, no fragment, no backslash, only printable ASCII.
func splitTarget(target []byte) (path, query []byte, err error) {
	if len(target) == 0 || target[0] != '/' {
		return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a path must begin with '/'")
	}
	if len(target) > MaxPath {
		return nil, nil, protocol.Errorf(protocol.TooLarge, "a path must be at most %d bytes long, not %d", MaxPath, len(target))
	}
	path, query, _ = bytes.Cut(target, []byte{'?'})
	for i, c := range path {
		switch {
		case !isPlainPathByte(c):
			return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a path must contain letters, digits and \"-._~/\" only; byte %d is %q", i, c)
		case i > 0 && c == '/' && path[i-1] == '/':
			return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a path must not have an empty segment; one ends at byte %d", i)
		case c == '.' && path[i-1] == '/':
			return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a path segment must not begin with a dot; found one at byte %d", i)
		case c == '.' && path[i-1] == '.':
			return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a path must not have two dots in a row; byte %d is the second", i)
		}
	}
	for i, c := range query {
		if c <= ' ' || c > '~' || c == '\\' || c == '#' {
			return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a query must be plain or escaped ASCII; byte %d is %q", i, c)
		}
	}
	return path, query, nil
}

func isPlainPathByte(c byte) bool {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		return true
	}
	return c == '/' || c == '-' || c == '.' || c == '_' || c == '~'
}
