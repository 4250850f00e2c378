// Package connpair finds the server's end of a TCP connection whose client is in the same process. `ashlar server`
// gives one [Table] to its metaservers and to the client of its gateway, which then pass their requests by function
// calls (protocol/rpc/inprocess.go).
//
// Two ends belong together only if both addresses match. So a connection that passes a proxy or NAT has no pair.
package connpair

import (
	"net"
	"sync"
)

// Table has the connections that servers have accepted. The zero Table is empty, and a nil one stays so. It is safe
// for concurrent use.
type Table struct {
	mu       sync.Mutex
	accepted map[ends]net.Conn
}

type ends struct{ client, server string }

func endsOf(accepted net.Conn) ends {
	return ends{client: accepted.RemoteAddr().String(), server: accepted.LocalAddr().String()}
}

// Add registers a connection that a server has accepted.
func (t *Table) Add(accepted net.Conn) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.accepted == nil {
		t.accepted = map[ends]net.Conn{}
	}
	t.accepted[endsOf(accepted)] = accepted
}

// Remove removes a connection, unless a newer one has its addresses by now.
func (t *Table) Remove(accepted net.Conn) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if key := endsOf(accepted); t.accepted[key] == accepted {
		delete(t.accepted, key)
	}
}

// FindOtherEnd returns the server's end of a connection that a client has dialed, or nil.
func (t *Table) FindOtherEnd(dialed net.Conn) net.Conn {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.accepted[ends{client: dialed.LocalAddr().String(), server: dialed.RemoteAddr().String()}]
}
