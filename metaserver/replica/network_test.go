package replica

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// network decides which members can reach each other.
type network struct {
	mu    sync.Mutex
	names map[string]string // the member at each address
	cuts  map[[2]string]bool
	conns map[*wire]bool
	// dials and raftWrites are counts, by from and to.
	dials, raftWrites map[[2]string]int
	// narrow has the ports and members to and from which large writes are lost.
	narrow sync.Map
	// entryGates has a channel by from and to: calls with or without entries wait until it is closed.
	entryGates sync.Map
	// afterWrite has a heldAfter by from and to.
	afterWrite sync.Map
	// While losesTermRequests is set, they are only counted.
	losesTermRequests atomic.Bool
	lostTermRequests  atomic.Int64
	gates             map[[2]string]chan struct{} // by from and to: answers to from wait until the channel is closed
}

// heldAfter lets the first write with some bytes pass, and makes it the last: later entries wait for the gate.
type heldAfter struct {
	content []byte
	gate    chan struct{}
}

// wire is a connection, with the names of the member that has dialed it and of the other
// one.
type wire struct {
	net.Conn
	net      *network
	from, to string
	mu       sync.Mutex
	role     link.Role
	// isStuck is set after a lost write. As in TCP, nothing after it arrives.
	isStuck bool
}

func newNetwork() *network {
	return &network{
		names: map[string]string{}, cuts: map[[2]string]bool{}, conns: map[*wire]bool{}, gates: map[[2]string]chan struct{}{},
		dials: map[[2]string]int{}, raftWrites: map[[2]string]int{},
	}
}

func (n *network) nameAddress(address, member string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[address] = member
}

var errCut = errors.New("the network is cut")

func (n *network) dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		n.mu.Lock()
		to := n.names[address]
		cut := n.cuts[[2]string{from, to}]
		n.dials[[2]string{from, to}]++
		n.mu.Unlock()
		if cut {
			return nil, errCut
		}
		var d net.Dialer
		c, err := d.DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		w := &wire{Conn: c, net: n, from: from, to: to}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cuts[[2]string{from, to}] {
			_ = c.Close()
			return nil, errCut
		}
		n.conns[w] = true
		return w, nil
	}
}

func (w *wire) Close() error {
	w.net.mu.Lock()
	delete(w.net.conns, w)
	w.net.mu.Unlock()
	return w.Conn.Close()
}

// Write reads the role of the connection from the first bytes.
func (w *wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	if w.role == 0 {
		if h, err := link.ParseHello(p); err == nil {
			w.role = h.Role
		}
	}
	_, fromNarrow := w.net.narrow.Load(w.from)
	_, toNarrow := w.net.narrow.Load(w.to)
	isLost := len(p) > 1400 && (fromNarrow || toNarrow)
	w.isStuck = w.isStuck || isLost
	isStuck, isRaft := w.isStuck, w.role == link.RoleRaft
	if w.role == link.RoleTerm && len(p) == 8 && w.net.losesTermRequests.Load() {
		w.net.lostTermRequests.Add(1)
		isStuck = true
	}
	w.mu.Unlock()
	if isRaft {
		w.net.mu.Lock()
		w.net.raftWrites[[2]string{w.from, w.to}]++
		w.net.mu.Unlock()
	}
	if isStuck {
		return len(p), nil
	}
	key := [2]string{w.from, w.to}
	if gate, ok := w.net.entryGates.Load(key); ok && bytes.Contains(p, []byte("PrevLogEntry")) {
		<-gate.(chan struct{})
	}
	if held, ok := w.net.afterWrite.Load(key); ok && bytes.Contains(p, held.(heldAfter).content) {
		w.net.entryGates.Store(key, held.(heldAfter).gate)
	}
	return w.Conn.Write(p)
}

func (w *wire) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	w.mu.Lock()
	role := w.role
	w.mu.Unlock()
	w.net.mu.Lock()
	gate := w.net.gates[[2]string{w.from, w.to}]
	w.net.mu.Unlock()
	if gate != nil && role == link.RoleRaft {
		<-gate
	}
	return n, err
}

// cut closes all connections between a and b, and allows no new ones.
func (n *network) cut(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[[2]string{a, b}], n.cuts[[2]string{b, a}] = true, true
	for w := range n.conns {
		if w.from == a && w.to == b || w.from == b && w.to == a {
			_ = w.Conn.Close()
			delete(n.conns, w)
		}
	}
}

// holdAnswers delays what a member gets back from others on connections of raft itself,
// until release is called. Other connections work as usual.
func (n *network) holdAnswers(from string, to ...*member) (release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	gate := make(chan struct{})
	for _, m := range to {
		n.gates[[2]string{from, m.name}] = gate
	}
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, m := range to {
			delete(n.gates, [2]string{from, m.name})
		}
		close(gate)
	})
}

// holdEntries delays the entries and heartbeats that a leader sends to a member, until release is called. Votes and
// requests for the term pass.
func (n *network) holdEntries(from, to *member) (release func()) {
	gate, key := make(chan struct{}), [2]string{from.name, to.name}
	n.entryGates.Store(key, gate)
	return sync.OnceFunc(func() {
		n.entryGates.Delete(key)
		close(gate)
	})
}

// isolate cuts a member off from all others.
func (g *group) isolate(m *member) {
	for _, o := range g.members {
		if o != m {
			g.net.cut(m.name, o.name)
		}
	}
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
}

// cutDialed is cut for only the connections that from dials.
func (n *network) cutDialed(from, to string) {
	n.mu.Lock()
	n.cuts[[2]string{from, to}] = true
	n.mu.Unlock()
	n.closeDialed(from, to)
}

// closeDialed closes the connections that from has dialed to to.
func (n *network) closeDialed(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w := range n.conns {
		if w.from == from && w.to == to {
			_ = w.Conn.Close()
			delete(n.conns, w)
		}
	}
}
