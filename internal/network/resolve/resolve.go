// Package resolve connects to the servers of a cluster by name, also while DNS is slow or away.
//
// Every dial asks DNS, so a changed answer is followed at once. If DNS fails, or does not respond within answerWait,
// the dial uses the last answer. The lookup goes on, and later dials use its result. "No such host" counts as a failure
// too, because that is what a public resolver says when the private one before it is away.
//
// An outdated address can lead to another server. So this package is only for callers that verify who responds.
// The answers are kept in memory, for the whole process.
package resolve

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// answerWait is how long a lookup may delay the dials to a name whose addresses are known.
	answerWait = 200 * time.Millisecond
	// lookupTimeout bounds one lookup. The system waits 5 s for each resolver that is away.
	lookupTimeout = 20 * time.Second
	// refreshAfter is the age of a lookup at which Remember repeats it.
	refreshAfter = time.Minute
	// maxNames bounds the remembered names. Beyond it, the one that was looked up longest ago is forgotten.
	maxNames = 8192
)

var shared = newCache(net.DefaultResolver.LookupHost, new(net.Dialer).DialContext)

// Dial makes a TCP connection to HOST:PORT. Its errors are those of a net.Dialer.
func Dial(ctx context.Context, address string) (net.Conn, error) { return shared.dial(ctx, address) }

// Remember looks up the host of an address that this process may have to dial later.
func Remember(ctx context.Context, address string) { shared.remember(ctx, address) }

// cache has the last answer for each name.
type cache struct {
	lookUp  func(ctx context.Context, host string) ([]string, error)
	connect func(ctx context.Context, network, address string) (net.Conn, error)

	mu     sync.Mutex
	latest map[string]*lookup
}

func newCache(lookUp func(context.Context, string) ([]string, error), connect func(context.Context, string, string) (net.Conn, error)) *cache {
	return &cache{lookUp: lookUp, connect: connect, latest: map[string]*lookup{}}
}

// lookup is one request to DNS, which concurrent dials share.
type lookup struct {
	began time.Time
	// before is the last answer before this lookup.
	before []string
	// done is closed when the fields below are set. err is set only if no address is known.
	done      chan struct{}
	addresses []string
	err       error
}

// splitName splits an address, if its host needs DNS.
func splitName(address string) (host, port string, ok bool) {
	host, port, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	return host, port, err == nil && notIP != nil && host != "" && host != "localhost"
}

func (c *cache) dial(ctx context.Context, address string) (net.Conn, error) {
	host, port, ok := splitName(address)
	if !ok {
		return c.connect(ctx, "tcp", address)
	}
	addresses, err := c.joinLookup(host, 0).await(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return c.connectToAny(ctx, addresses, port)
}

func (c *cache) remember(ctx context.Context, address string) {
	if host, _, ok := splitName(address); ok && ctx.Err() == nil {
		_, _ = c.joinLookup(host, refreshAfter).await(ctx, host)
	}
}

// joinLookup returns the latest lookup of host, if it still runs or is younger than maxAge. Otherwise it starts one.
func (c *cache) joinLookup(host string, maxAge time.Duration) *lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &lookup{began: time.Now(), done: make(chan struct{})}
	switch last := c.latest[host]; {
	case last == nil:
		c.limitNames()
	case !last.isDone() || time.Since(last.began) < maxAge:
		return last
	default:
		next.before = last.addresses
	}
	c.latest[host] = next
	go func() {
		defer close(next.done)
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		next.addresses, next.err = c.lookUp(ctx, host)
		if next.err != nil && next.before != nil {
			next.addresses, next.err = next.before, nil
		}
	}()
	return next
}

// limitNames makes space for one more name.
func (c *cache) limitNames() {
	if len(c.latest) < maxNames {
		return
	}
	oldest := ""
	for host, l := range c.latest {
		if oldest == "" || l.began.Before(c.latest[oldest].began) {
			oldest = host
		}
	}
	delete(c.latest, oldest)
}

func (l *lookup) isDone() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (l *lookup) await(ctx context.Context, host string) ([]string, error) {
	var late <-chan time.Time
	if l.before != nil {
		late = time.After(answerWait - time.Since(l.began))
	}
	select {
	case <-l.done:
		return l.addresses, l.err
	case <-late:
		return l.before, nil
	case <-ctx.Done():
		return nil, &net.DNSError{Name: host, Err: "DNS has not responded in time", UnwrapErr: ctx.Err(), IsTimeout: true}
	}
}
