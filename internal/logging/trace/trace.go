// Package trace follows one operation, such as an S3 request or a put of the SDK, through the servers that it needs.
//
// The operation has an id. Each request that it sends has the id ID.N, so one search finds them all. Servers log
// nothing about a request that goes well, and cannot know that the operation fails later. So the client remembers
// them. A gateway names them in its own log. The SDK may have no log, and tells them instead ([Trace.Report]). A
// [Stopwatch] says where the time of a slow request went.
package trace

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// maxServers bounds the servers that a Trace remembers.
	maxServers = 512
	// reportTimeout bounds the time spent notifying servers that an operation has failed.
	reportTimeout = 2 * time.Second
	// separator follows the id of the operation in the id of a request. Other ids of requests have none.
	separator = '.'
)

// Reporter tells the server at addr that the operation with this id has failed. code names the error in one word.
type Reporter interface {
	ReportFailure(ctx context.Context, addr, id, code string)
}

// Trace is the context of one operation. It is safe for concurrent use.
type Trace struct {
	context.Context
	Stopwatch
	id [16]byte

	mu       sync.Mutex
	requests uint64
	servers  []server
	// few is the first backing array of servers, which saves most operations an allocation.
	few [4]server
}

type server struct {
	addr string
	via  Reporter
}

type traceKey struct{}

// Start gives t an id, and makes it a child of parent.
func (t *Trace) Start(parent context.Context) {
	t.Context, t.servers = parent, t.few[:0]
	bits := rand.Uint64()
	for i := range t.id {
		t.id[i] = "0123456789ABCDEF"[bits>>(4*i)&15]
	}
}

// Of returns the Trace that ctx belongs to, or nil.
func Of(ctx context.Context) *Trace {
	t, _ := ctx.Value(traceKey{}).(*Trace)
	return t
}

// Carry returns ctx with the Trace of the context from attached, if from has one.
func Carry(ctx, from context.Context) context.Context {
	if t := Of(from); t != nil {
		return carried{ctx, t}
	}
	return ctx
}

type carried struct {
	context.Context
	of *Trace
}

// Value implements context.Context.
func (c carried) Value(key any) any { return c.of.valueOr(c.Context, key) }

// Value implements context.Context.
func (t *Trace) Value(key any) any { return t.valueOr(t.Context, key) }

func (t *Trace) valueOr(parent context.Context, key any) any {
	switch key.(type) {
	case traceKey:
		return t
	case StopwatchKey:
		return &t.Stopwatch
	}
	return parent.Value(key)
}

// ID returns the id of the operation: 16 hexadecimal digits, as in S3.
func (t *Trace) ID() string { return string(t.id[:]) }

// Touch remembers that the operation of ctx uses the server at addr by a call that gets no id from NextRequest: one in a
// batch, or within this process. It reports whether ctx has a Trace and via is a Reporter.
func Touch(ctx context.Context, addr string, via any) bool {
	t := Of(ctx)
	reporter, reports := via.(Reporter)
	if t == nil || !reports {
		return false
	}
	t.touch(addr, reporter)
	return true
}

func (t *Trace) touch(addr string, via Reporter) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.servers) < maxServers && !slices.ContainsFunc(t.servers, func(s server) bool { return s.addr == addr }) {
		t.servers = append(t.servers, server{addr, via})
	}
	t.requests++
	return t.requests
}

// NextRequest remembers that the operation uses the server at addr, and returns the id of the request.
func (t *Trace) NextRequest(addr string, via Reporter) []byte {
	id := append(make([]byte, 0, 2*len(t.id)), t.id[:]...)
	return strconv.AppendUint(append(id, separator), t.touch(addr, via), 10)
}

// IsPart reports whether id comes from NextRequest. If so, the client logs or reports any failure that reaches its user.
func IsPart(id string) bool {
	const length = len(Trace{}.id)
	return len(id) > length && id[length] == separator
}

// Servers returns the addresses of the servers that the operation has used.
func (t *Trace) Servers() (addrs []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.servers {
		addrs = append(addrs, s.addr)
	}
	return addrs
}

// Report notifies every server that the operation used of its failure, so that they log its id. It waits for their
// responses.
func (t *Trace) Report(code string) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	t.mu.Lock()
	servers := slices.Clone(t.servers)
	t.mu.Unlock()
	var all sync.WaitGroup
	for _, s := range servers {
		all.Go(func() { s.via.ReportFailure(ctx, s.addr, t.ID(), code) })
	}
	all.Wait()
}
