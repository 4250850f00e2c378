// Package connlimit bounds the connections of a server: one client must not lock out the others by opening many.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A new connection above a limit evicts the one that has been idle longest: a connection from the same address if that
// address is at its limit, else one from the address that has the most. If none is idle there, the new one is accepted
// provisionally, as a guest, until its first request identifies the sender. Servers and operators may stay, so that a
// busy client never makes a server look dead. Others stay if a slot has become free, else they get Busy. A new guest
// evicts the oldest, so guests that send nothing lock nobody out.
//
// Package rpc uses a [Limiter] for its servers, and [Limiter.Apply] adds one to a server of net/http.
//
// All Limiters of a process also share one budget of memory, for their connections and the parsed forms of their requests.
// When it is used up, connections without an admitted request are closed, and further requests get Busy.
//
// Invariant: a connection whose request was admitted is not closed before that request ends.
package connlimit

import (
	"container/list"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// MaxGuests bounds the connections above the limits that a server accepts to find out who they are from.
const MaxGuests = 256

// Limiter counts and bounds the connections of one server.
type Limiter struct {
	// IsProxy reports whether an address carries the requests of many clients. The limit for one address does not apply
	// to it. IsProxy may be nil. Set it before the first connection.
	IsProxy func(netip.Addr) bool

	most, perAddress int

	mu           sync.Mutex
	open, guests map[*Conn]bool
	// of counts the open connections from each address.
	of map[netip.Addr]int
	// refused counts the connections that arrived while a connection limit was reached.
	refused uint64
	// stopping: the server takes no more connections.
	stopping atomic.Bool

	// admitted is the memory of the admitted requests, in bytes. process.mu guards it.
	admitted int64
}

// New returns a Limiter that allows most connections in total, and perAddress from one IP address.
func New(most, perAddress int) *Limiter {
	return &Limiter{most: most, perAddress: perAddress, open: map[*Conn]bool{}, guests: map[*Conn]bool{}, of: map[netip.Addr]int{}}
}

// Conn is a Limiter's state for one connection.
type Conn struct {
	// Address is the IP address of the other side; the zero Addr if it has none.
	Address netip.Addr

	conn net.Conn
	// since is when the connection was accepted. waitsSince is the time since which it has waited for a request; 0
	// while one is in progress. Both are in nanoseconds.
	since      int64
	waitsSince atomic.Int64
	guest      atomic.Bool
	// stays exempts a provisionally accepted connection from eviction, because it belongs to a server or an operator.
	// Limiter.mu guards it.
	stays bool
	// charge, port and place are guarded by process.mu. place is nil unless the connection is counted.
	charge charge
	port   *Limiter
	place  *list.Element
}

// NewConn returns a new connection, which waits for its first request.
func NewConn(conn net.Conn) *Conn {
	c := &Conn{conn: Unwrap(conn), since: time.Now().UnixNano()}
	if counting, ok := conn.(*headConn); ok {
		counting.limited = c
	}
	if at, err := netip.ParseAddrPort(conn.RemoteAddr().String()); err == nil {
		c.Address = at.Addr().Unmap()
	}
	c.waitsSince.Store(c.since)
	return c
}

// Begin records that a request has begun to arrive.
func (c *Conn) Begin() { c.waitsSince.Store(0) }

// Wait records that the connection waits for its next request.
func (c *Conn) Wait() {
	c.waitsSince.Store(time.Now().UnixNano())
	_ = process.change(c, false, func(to *charge) { *to = charge{} })
}

// Waits reports whether no request is in progress.
func (c *Conn) Waits() bool { return c.waitsSince.Load() != 0 }

// abort closes the connection without telling the client, so that it never blocks.
func (c *Conn) abort() {
	if secured, ok := c.conn.(interface{ NetConn() net.Conn }); ok {
		_ = secured.NetConn().Close()
		return
	}
	_ = c.conn.Close()
}

// source returns the IP address against whose limit the connection is counted.
func (c *Conn) source() netip.Addr { return c.Address.WithZone("") }

// Add registers a new connection. It returns false if the connection must be closed, because the server is stopping, or
// is full and servers and operators occupy all overflow slots.
func (l *Limiter) Add(c *Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.stopping.Load():
		return false
	case l.makeRoom(c.source()) != nil:
		return l.addGuest(c)
	}
	l.count(c)
	process.add(c, l)
	return true
}

// makeRoom returns Busy if there is no slot for another connection from an address, and no idle connection can be
// evicted. The caller holds mu.
func (l *Limiter) makeRoom(from netip.Addr) error {
	switch {
	case l.of[from] >= l.perAddress && (l.IsProxy == nil || !l.IsProxy(from)) && !l.closeWaiting(from):
		return protocol.Errorf(protocol.Busy, "%s has %d connections in use here, the limit for one address; send less at once, or try again later",
			from, l.perAddress)
	case len(l.open) >= l.most && !l.closeWaiting(l.busiestAddress()):
		return l.errFull()
	}
	return nil
}

func (l *Limiter) errFull() error {
	return protocol.Errorf(protocol.Busy, "the server's %d connections are in use; try again later", l.most)
}

// count assigns a slot to a connection. The caller holds mu.
func (l *Limiter) count(c *Conn) {
	l.open[c] = true
	l.of[c.source()]++
}

// addGuest provisionally accepts a connection above the limits. It returns false if all overflow slots are taken by
// connections that cannot be evicted. The caller holds mu.
func (l *Limiter) addGuest(c *Conn) bool {
	c.guest.Store(true)
	if len(l.guests) >= MaxGuests && !l.closeOldest(l.guests, func(c *Conn) int64 {
		if c.stays {
			return 0
		}
		return c.since
	}) {
		l.refused++
		return false
	}
	l.guests[c] = true
	process.add(c, l)
	return true
}

// Keep admits a request of a server or an operator, and protects its connection from eviction if that is provisional.
func (l *Limiter) Keep(c *Conn) {
	_ = process.change(c, false, func(to *charge) { to.isAdmitted, to.isTrusted = true, true })
	if c.guest.Load() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.stays = true
	}
}

// Admit is called for each request. It returns Busy if the request came on a provisional connection that must be
// closed, and the errors of Reserve.
func (l *Limiter) Admit(c *Conn) error {
	if err := l.admitGuest(c); err != nil {
		return err
	}
	return process.change(c, true, func(to *charge) { to.isAdmitted = true })
}

func (l *Limiter) admitGuest(c *Conn) error {
	if !c.guest.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.stays:
		return nil
	case !l.guests[c]: // it has given way to a newer guest, and is closed already
		return l.errFull()
	}
	if err := l.makeRoom(c.source()); err != nil {
		l.refused++
		return err
	}
	delete(l.guests, c)
	c.guest.Store(false)
	l.count(c)
	return nil
}

// busiestAddress returns the address with the most connections. The caller holds mu.
func (l *Limiter) busiestAddress() (busiest netip.Addr) {
	for addr, n := range l.of {
		if n > l.of[busiest] {
			busiest = addr
		}
	}
	return busiest
}

// closeWaiting closes the connection from an address that has waited longest for a request. It returns false if none
// waits. The caller holds mu.
func (l *Limiter) closeWaiting(from netip.Addr) bool {
	return l.closeOldest(l.open, func(c *Conn) int64 {
		if c.source() != from {
			return 0
		}
		return c.waitsSince.Load()
	})
}

// closeOldest closes the connection for which since is earliest. It returns false if since is 0 for all of them. The
// caller holds mu.
func (l *Limiter) closeOldest(conns map[*Conn]bool, since func(*Conn) int64) bool {
	var oldest *Conn
	var earliest int64
	for c := range conns {
		if at := since(c); at != 0 && (oldest == nil || at < earliest) {
			oldest, earliest = c, at
		}
	}
	if oldest == nil {
		return false
	}
	oldest.abort()
	l.forget(oldest)
	l.refused++
	return true
}

// Remove stops counting a connection, which was closed.
func (l *Limiter) Remove(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget(c)
}

// forget stops counting a connection. The caller holds mu.
func (l *Limiter) forget(c *Conn) {
	process.remove(c)
	delete(l.guests, c)
	if !l.open[c] {
		return
	}
	delete(l.open, c)
	from := c.source()
	if l.of[from]--; l.of[from] == 0 {
		delete(l.of, from)
	}
}

// Count returns how many connections are open, and how many were above a limit. Each of those was refused, or has
// replaced another one.
func (l *Limiter) Count() (open int, refused uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open) + len(l.guests), l.refused
}

// Stop refuses new connections, and closes those that wait for a request, also those that have never sent one.
func (l *Limiter) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopping.Store(true)
	l.abortAll((*Conn).Waits)
}

// Stopping reports whether Stop was called.
func (l *Limiter) Stopping() bool { return l.stopping.Load() }

// CloseAll closes all connections.
func (l *Limiter) CloseAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.abortAll(func(*Conn) bool { return true })
}

// abortAll closes the connections for which chosen returns true. The caller holds mu.
func (l *Limiter) abortAll(chosen func(*Conn) bool) {
	for _, conns := range []map[*Conn]bool{l.open, l.guests} {
		for c := range conns {
			if chosen(c) {
				c.abort()
			}
		}
	}
}
