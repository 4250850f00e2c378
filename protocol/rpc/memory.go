package rpc

import (
	"bytes"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/rpc/jsonbody"
)

const (
	// A generated struct takes at most structMemory, and sliceMemory for each of its fields.
	structMemory, sliceMemory = 64, 24
	// maxExpansion is the most memory that one byte of a protobuf message can become.
	maxExpansion = 256
	// maxEstimatedDepth bounds the recursion of protobufMemory.
	maxEstimatedDepth = 16
	// keptHeader is the size of the largest request header whose parsed form a connection keeps for reuse.
	keptHeader = 2 << 10
	// tooManyHeaders marks a request whose headers dropSurplusHeaders has dropped.
	tooManyHeaders = "Ashlar-Too-Many-Headers"
)

// budgeted returns the connection that the memory of the request counts for. It is nil for a call from this process, whose
// caller has counted it.
func (x *exchange) budgeted() *connlimit.Conn {
	if conn, ok := x.http.Conn().(*serverConn); ok && !x.isInProcess {
		return conn.limited
	}
	return nil
}

// decodeWithin is decode after reserving the memory of the message for conn, which may be nil.
func decodeWithin(conn *connlimit.Conn, f form, body []byte, m Message) (err error) {
	switch {
	case conn == nil:
	case f == formProtobuf:
		err = conn.Reserve(protobufMemory(body, m.ProtoReflect().Descriptor(), 0))
	default:
		err = conn.Reserve(jsonbody.Memory(body))
	}
	if err != nil {
		return err
	}
	return decode(f, body, m)
}

// protobufMemory returns an upper bound of the memory of a decoded message. Its length says little about that: two bytes
// can become a struct of hundreds.
func protobufMemory(body []byte, message protoreflect.MessageDescriptor, depth int) int {
	fields := message.Fields()
	size := structMemory + sliceMemory*fields.Len()
	for len(body) > 0 {
		number, kind, n := protowire.ConsumeTag(body)
		if n < 0 || kind == protowire.StartGroupType || depth > maxEstimatedDepth {
			break
		}
		length := protowire.ConsumeFieldValue(number, kind, body[n:])
		if length < 0 {
			break
		}
		switch field := fields.ByNumber(number); {
		case field == nil || field.Kind() == protoreflect.BytesKind || field.Kind() == protoreflect.StringKind:
			size += 2 * (sliceMemory + length)
		case field.Message() != nil:
			value, _ := protowire.ConsumeBytes(body[n:])
			size += protobufMemory(value, field.Message(), depth+1)
		case field.IsList():
			size += 16 * length
		}
		body = body[n+length:]
	}
	// The decoder may accept what this function has not understood.
	return size + maxExpansion*len(body)
}

// dropSurplusHeaders replaces a header with too many lines by one that checkRequest refuses. Parsed, it can take 30 times
// its size, and fasthttp would keep that while it waits for the body.
func dropSurplusHeaders(h *fasthttp.RequestHeader) {
	const blankLine = 1
	if bytes.Count(h.RawHeaders(), []byte("\n")) <= MaxHeaderLines+blankLine {
		return
	}
	length := h.ContentLength()
	*h = fasthttp.RequestHeader{}
	h.SetHost("localhost")
	h.SetContentLength(length)
	h.Set(tooManyHeaders, "1")
	h.SetConnectionClose()
}

// dropLargeBuffers keeps an idle connection from holding the largest header and response that it has ever had.
func (x *exchange) dropLargeBuffers() {
	request, response := &x.http.Request, &x.http.Response
	if x.hasReplied && cap(response.Body()) > writeBuffer {
		x.budgeted().Count(cap(response.Body()))
		response.SetBodyRaw(response.SwapBody(nil))
	}
	mayHaveTrailers := request.Header.ContentLength() == chunked
	if mayHaveTrailers || len(request.Header.RawHeaders()) > keptHeader {
		request.Header = fasthttp.RequestHeader{}
	}
}
