package link

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// rpcInstallSnapshot is the first byte of an InstallSnapshot call of hashicorp/raft v1
// (net_transport.go). A test checks it.
const rpcInstallSnapshot = 2

// conn is a connection that belongs to a Layer.
type conn struct {
	net.Conn
	layer *Layer
	meter *meter
	// peer is the process that has responded to a dial.
	peer Peer
	// admitted is the peer process that passed the Guard's clone check on this connection. Layer.mu protects it.
	admitted Process
	// until is when an accepted connection with TLS reaches its maximum age; zero means never.
	until time.Time
}

// Close can be called again; the Layer counts the connection only once.
func (c *conn) Close() error {
	c.layer.untrack(c)
	return c.Conn.Close()
}

// Read counts the bytes of a Raft RPC, and fails above its size limit. It closes the connection if the peer stalls in
// the middle of an RPC, because raft reads a snapshot on its main loop, which a hanging leader would block. It also
// closes the connection if the peer's certificate was revoked.
func (c *conn) Read(p []byte) (int, error) {
	if c.meter == nil {
		return c.Conn.Read(p)
	}
	until := c.until // the limit between calls; zero means none
	if c.meter.open {
		until = time.Now().Add(c.layer.cfg.Silence)
	}
	if err := c.SetReadDeadline(until); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) && !c.meter.open {
		err = io.EOF // the connection has reached its maximum age, which is no error for raft's log
	}
	if n > 0 {
		refused := c.meter.countRead(p[:n])
		if secured, ok := c.Conn.(*trust.Conn); ok && refused == nil {
			refused = secured.Check(trust.Meta)
		}
		if refused != nil {
			n, err = 0, refused
		}
	}
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

// Write sends a response, which ends the current Raft RPC. The next byte read counts towards a new RPC's size limit.
func (c *conn) Write(p []byte) (int, error) {
	if c.meter != nil {
		c.meter.left = 0
		c.meter.open = false
	}
	return c.Conn.Write(p)
}

// meter counts the bytes of the calls on one accepted connection. Calls and responses follow
// each other in turns (MaxRPCsInFlight is 1). The first byte of a call is its kind. Only
// the connection's handler uses the meter.
type meter struct {
	call, install int64
	open          bool
	left          int64
}

func (m *meter) countRead(p []byte) error {
	if !m.open {
		m.open, m.left = true, m.call
		if p[0] == rpcInstallSnapshot {
			m.left = m.install
		}
	}
	m.left -= int64(len(p))
	if m.left < 0 {
		return protocol.Errorf(protocol.TooLarge, "raft port: a call exceeds its size limit")
	}
	return nil
}
