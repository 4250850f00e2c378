package connlimit

import (
	"container/list"
	"context"
	"net/netip"
	"sync"

	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// connMemory is the memory of a connection: its buffers, its stacks and TLS. A request that needs more than that in
	// addition is large.
	connMemory = 64 << 10
	// fairness is how much one address may have, as a multiple of what remains free.
	fairness = 7
	// portMinimum is the memory that the admitted requests of a port may always have. So operators and monitoring reach a
	// server that is overloaded on another port.
	portMinimum = 8 * connMemory
)

// process counts the memory of the connections of all Limiters.
var process = budget{of: map[netip.Addr]int64{}}

// budget keeps connections within memlimit's share for them.
//
// Admitted requests may have three quarters of it, large requests half, and queued requests half. So a new connection
// finds memory, because it can evict those that are idle or whose request is incomplete.
//
// Requests of servers and finished responses cannot be refused, so they may exceed these shares. Connections without an
// admitted request keep an eighth even then, or the server would close each new one and look dead.
type budget struct {
	mu             sync.Mutex
	used, admitted usage
	// of has the bytes of the admitted requests from each address.
	of map[netip.Addr]int64
	// conns has the counted connections, the one that has waited longest for a request first.
	conns list.List
}

// usage has the bytes of some connections, and of those among them with a large or a queued request.
type usage struct{ all, large, queued int64 }

// charge is what a connection counts for.
type charge struct {
	// request is the memory of the current request, beyond connMemory.
	request int64
	// isAdmitted protects the connection from eviction. isTrusted lets its request use all free memory.
	isAdmitted, isTrusted bool
	// isCovered means that another budget counts connMemory.
	isCovered bool
	// isQueued is set between Enqueue and Dequeue.
	isQueued bool
}

func (c charge) size() int64 {
	if c.isCovered && !c.isQueued {
		return c.request
	}
	return c.request + connMemory
}

func (c charge) isLarge() bool { return c.request > connMemory }

func (u *usage) add(c charge, n int64) {
	u.all += n
	if c.isLarge() {
		u.large += n
	}
	if c.isQueued {
		u.queued += n
	}
}

// count adds the charge of c to the sums, or subtracts it if sign is -1. The caller holds mu.
func (b *budget) count(c *Conn, sign int64) {
	n := sign * c.charge.size()
	b.used.add(c.charge, n)
	if !c.charge.isAdmitted {
		return
	}
	b.admitted.add(c.charge, n)
	c.port.admitted += n
	b.of[c.source()] += n
	if b.of[c.source()] == 0 {
		delete(b.of, c.source())
	}
}

func (b *budget) add(c *Conn, port *Limiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c.port, c.place = port, b.conns.PushBack(c)
	b.count(c, 1)
	b.evict()
}

func (b *budget) remove(c *Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(c)
}

// forget stops counting c. The caller holds mu.
func (b *budget) forget(c *Conn) {
	if c.place != nil {
		b.count(c, -1)
		b.conns.Remove(c.place)
		c.place = nil
	}
}

// change edits the charge of c. If mayRefuse is set and an admitted request would exceed its share, it changes nothing
// and returns the error. An evicted connection gets Busy.
func (b *budget) change(c *Conn, mayRefuse bool, edit func(*charge)) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place == nil {
		return errNoMemory()
	}
	before := c.charge
	b.count(c, -1)
	edit(&c.charge)
	if mayRefuse && c.charge.isAdmitted && c.charge.size() > 0 {
		err = b.checkShare(c)
	}
	if err != nil {
		c.charge = before
	}
	b.count(c, 1)
	b.conns.MoveToBack(c.place)
	b.evict()
	if c.place == nil {
		return errNoMemory()
	}
	return err
}

// checkShare returns an error unless the charge of c fits. The caller holds mu, and c is not counted.
func (b *budget) checkShare(c *Conn) error {
	limit, size := memlimit.Current().Connections(), c.charge.size()
	isSmallAndTrusted := c.charge.isTrusted && !c.charge.isLarge()
	if isSmallAndTrusted || c.port.admitted+size <= portMinimum {
		return nil
	}
	free := limit/4*3 - b.admitted.all
	if c.charge.isQueued {
		free = min(free, limit/2-b.admitted.queued)
	}
	if c.charge.isLarge() {
		free = min(free, limit/2-b.admitted.large)
	}
	isFair := b.of[c.source()]+size <= fairness*free
	if c.charge.isTrusted {
		free, isFair = limit-b.admitted.all, true
	}
	switch {
	case size <= free && isFair:
		return nil
	case size > limit/2:
		return protocol.Errorf(protocol.TooLarge,
			"the request needs %d MiB of memory when it is parsed, and this server allows %d; split it, or give the server more memory", size>>20, limit/2>>20)
	}
	return errNoMemory()
}

func errNoMemory() error {
	return protocol.Errorf(protocol.Busy, "the server has no memory for more requests; send fewer at once, or try again later")
}

// evict closes connections without an admitted request until the rest fit. The caller holds mu.
func (b *budget) evict() {
	limit := memlimit.Current().Connections()
	most := max(limit, b.admitted.all+limit/8)
	for at := b.conns.Front(); at != nil; {
		hasTooManyLarge := b.used.large > limit/2
		if !hasTooManyLarge && b.used.all <= most {
			return
		}
		c := at.Value.(*Conn)
		at = at.Next()
		helps := c.charge.isLarge() || b.used.all > most
		if helps && !c.charge.isAdmitted {
			c.abort()
			b.forget(c)
		}
	}
}

// Reserve counts n more bytes for the admitted request of c, until that ends. The error is Busy, or TooLarge if they will
// never be free. A nil Conn counts nothing.
func (c *Conn) Reserve(n int) error {
	if c == nil || n == 0 {
		return nil
	}
	return process.change(c, true, func(to *charge) { to.request += int64(n) })
}

// Count is Reserve for memory that is in use already.
func (c *Conn) Count(n int) {
	if c != nil {
		_ = process.change(c, false, func(to *charge) { to.request += int64(n) })
	}
}

// SetCovered says whether another budget counts the memory of the connection itself, at most until its request ends.
func (c *Conn) SetCovered(isCovered bool) {
	if c != nil {
		_ = process.change(c, false, func(to *charge) { to.isCovered = isCovered })
	}
}

// Enqueue must precede a wait of the admitted request of c for another limit, and Dequeue must follow it. The error is
// Busy if so many wait that they would lock out the requests that need not.
func (c *Conn) Enqueue() error {
	if c == nil {
		return nil
	}
	return process.change(c, true, func(to *charge) { to.isQueued = true })
}

// Dequeue undoes Enqueue.
func (c *Conn) Dequeue() {
	if c != nil {
		_ = process.change(c, false, func(to *charge) { to.isQueued = false })
	}
}

// Of returns the connection of a request to a server that Apply has prepared, or nil.
func Of(ctx context.Context) *Conn {
	c, _ := ctx.Value(connKey{}).(*Conn)
	return c
}
