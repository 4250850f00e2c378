// Package rpc contains both ends of the wire: a [Server] that accepts protobuf or JSON
// bodies by POST and passes decoded messages to functions, and a [Client] that sends
// them. If no response comes, the client says exactly what is known about the request. Both
// speak HTTP/1.1, so curl works as a client too.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A request passes these checks, in this order: connections per address, size and time of
// the headers, size and rate of the body (before any of it is stored), form of the path,
// origin (if a browser sends the request), role of the certificate (with TLS), cluster,
// route, method, open requests, media type, message. The first check that fails responds
// with a problem (RFC 9457) whose kind is a protocol.Kind. A client that asks before it
// sends the body (Expect: 100-continue) gets its response after all checks that need no body.
//
// A body must arrive at MinBodyRate or faster, and large responses must be read as fast.
// The time limit for the work itself starts when the body is complete.
//
// A client with ClientConfig.Relays reaches a server through a metaserver while the direct path fails (tunnel.go).
// One with ClientConfig.Pairs calls a server of its own process without the socket (inprocess.go).
//
// Invariants; their tests have the same names:
//
//   - RawPath: routing uses the bytes of the request line without decoding them. A path
//     with other than plain characters is refused.
//   - OneRequest: if the two sides could disagree about where a request ends, the
//     connection is closed and not read further.
//   - Owned: a handler owns its message; nothing in it aliases the connection's buffers.
//     HandleRaw is the documented exception.
//   - NotExecuted: the client returns Unavailable, Busy or Canceled if no byte of the
//     request reached the network or the server refused it, and UnknownOutcome for every
//     other request without a response.
//   - NoSilentRetry: the client repeats a request only if no byte of it had been sent,
//     for a GET or HEAD on a connection that proved to be closed, or if it was refused on a
//     connection with a certificate that the client has replaced since.
//   - SameRequest: a response that names another request is never accepted.
//   - Prompt: when the caller's context ends, Call returns at once, whatever the server
//     does.
package rpc
