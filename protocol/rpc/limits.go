package rpc

import "time"

// All limits of the package's clients and servers; limits_test.go checks how they relate.
const (
	// DefaultConcurrency bounds the requests that one server handles at once.
	DefaultConcurrency = 3072
	// DefaultMaxConns bounds the connections of one server.
	DefaultMaxConns = 4096
	// closingConns is the headroom above the connection limit for connections that are being closed.
	closingConns = 256
	// DefaultMaxConnsPerAddress bounds the connections from one IP address. It is high
	// because a whole cluster may run on one machine.
	DefaultMaxConnsPerAddress = 2048
	// MaxHeader bounds the request line and headers together, in bytes.
	MaxHeader = 16 << 10
	// MaxHeaderLines bounds the headers of a request.
	MaxHeaderLines = 100
	// writeBuffer is the size of a connection's buffer for writing. An object of a few KiB fits in with the
	// headers, so that it is sent by one system call and wakes the other side once.
	writeBuffer = 16 << 10
	// maxTunnels bounds the connections that one server relays.
	maxTunnels = 1024
	// MaxPath bounds a path with its query, in bytes.
	MaxPath = 4 << 10
	// maxDecoding bounds the large bodies whose messages a server has in memory, in bytes.
	// Bodies up to smallBody do not count.
	maxDecoding = 3 << 20
	smallBody   = 4 << 10
	// maxOwnDecoding bounds the bytes of large request bodies that a server holds decoded for one client.
	maxOwnDecoding = 2 << 20
	// maxArriving bounds the large bodies that are arriving or were received, in bytes.
	maxArriving = 128 << 20
	// MinBodyRate is the slowest accepted transfer of a body, in bytes per second.
	MinBodyRate = 64 << 10
	// lingerBytes bounds how much of a refused request is read and discarded.
	lingerBytes = 64 << 20
	// reportBurst is how many reports of the same failure a server logs before it skips some. It is high because clients
	// skip repeated failures already, and an id that they log should be in the server's log too.
	reportBurst = 100
	// maxReportCodes bounds how many distinct codes in clients' failure reports get their own log rate limit. Clients
	// can choose arbitrary codes.
	maxReportCodes = 16
	// maxProblem bounds the error body that the client reads.
	maxProblem = 256 << 10
)

// Time limits.
const (
	// DefaultReadTimeout bounds the time from the first byte of a request to the end of
	// its headers. It is also the extra time for the body, beyond what MinBodyRate
	// allows.
	DefaultReadTimeout = 10 * time.Second
	// DefaultWriteTimeout bounds the time to write one response.
	DefaultWriteTimeout = time.Minute
	// DefaultIdleTimeout bounds how long a server keeps an idle connection.
	DefaultIdleTimeout = 90 * time.Second
	// DefaultRequestTimeout bounds the context of one request in a server.
	DefaultRequestTimeout = 30 * time.Second
	// lingerTime bounds how long a refused client may finish sending, so that it can read
	// the response.
	lingerTime = 2 * time.Second
	// DefaultTimeout bounds one Call if the context has no earlier deadline.
	DefaultTimeout = 15 * time.Second
	// DialTimeout bounds the dialing of one connection.
	DialTimeout = 3 * time.Second
	// MaxIdle is how long a client keeps an idle connection. It is shorter than the
	// server's IdleTimeout, so that the client closes first.
	MaxIdle = 30 * time.Second
	// DefaultMaxConnsPerHost bounds a client's connections to one server; further calls
	// wait.
	DefaultMaxConnsPerHost = 256
	// staleAfter is how long a connection may be idle before the client checks whether
	// the server has closed it.
	staleAfter = 5 * time.Millisecond
)
