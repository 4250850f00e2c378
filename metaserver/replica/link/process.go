package link

import (
	"context"
	"io"
	"time"

	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// Process identifies one run of a member's process by 128 random bits.
type Process [16]byte

func newProcess() Process { return Process(securerandom.ID()) }

// serveProcess sends this process's id once.
func (l *Layer) serveProcess(c *conn) {
	if err := c.SetDeadline(time.Now().Add(l.cfg.HandshakeTimeout)); err == nil {
		_, _ = c.Write(l.process[:])
	}
}

// AskProcess asks which process runs member id, at addr as in DialTerm.
func (l *Layer) AskProcess(ctx context.Context, id, addr string) (p Process, err error) {
	peer, err := l.AskPeer(ctx, id, addr)
	return peer.Process, err
}

// AskPeer is AskProcess, with all that the process says about itself.
func (l *Layer) AskPeer(ctx context.Context, id, addr string) (p Peer, err error) {
	c, err := l.dialMember(ctx, addr, id, RoleProcess)
	if err != nil {
		return p, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := c.SetDeadline(l.exchangeDeadline(ctx)); err != nil {
		return p, err
	}
	p = c.peer
	_, err = io.ReadFull(c, p.Process[:])
	return p, err
}
