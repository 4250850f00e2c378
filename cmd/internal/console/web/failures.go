package web

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// One IP address may make MaxFailures failed sign-in attempts within FailureWindow.
	MaxFailures   = 10
	FailureWindow = 5 * time.Minute
	// maxFailingAddresses bounds the addresses that are remembered. Further ones share one count.
	maxFailingAddresses = 10_000
)

// failures counts failed sign-ins per IP address. Counting per access key would let anybody lock out a key's owner.
type failures struct {
	mu     sync.Mutex
	counts map[netip.Prefix]*failureCount
}

type failureCount struct {
	since time.Time
	n     int
}

// count records a sign-in attempt as failed in advance, so that parallel attempts cannot exceed the limit. Calling
// forgive removes the attempt from the count.
func (f *failures) count(from netip.Addr, now time.Time) (forgive func(), err error) {
	network, _ := from.Unmap().Prefix(min(64, from.Unmap().BitLen())) // one machine has a whole /64
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = map[netip.Prefix]*failureCount{}
	}
	maps.DeleteFunc(f.counts, func(_ netip.Prefix, c *failureCount) bool { return c.n == 0 || now.Sub(c.since) >= FailureWindow })
	if f.counts[network] == nil && len(f.counts) >= maxFailingAddresses {
		network = netip.Prefix{}
	}
	c := f.counts[network]
	if c == nil {
		c = &failureCount{since: now}
		f.counts[network] = c
	}
	if c.n >= MaxFailures {
		wait := c.since.Add(FailureWindow).Sub(now)
		return nil, protocol.Errorf(protocol.LimitExceeded, "too many sign-ins from this address have failed. Try again in %s",
			text.Age(max(wait, time.Second)))
	}
	c.n++
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		c.n--
	}, nil
}
