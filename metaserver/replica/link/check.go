package link

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Heartbeats are small, so a member has large packets echoed. That follows the response on a RoleProcess connection:
//
//	request:  askEcho uint8 │ mtuprobe.Size bytes
//	response: the same mtuprobe.Size bytes
const askEcho = 2

const (
	// stepTimeout bounds each step of CheckBothWays: a handshake, or an echo. Load does not use it up, because a leader keeps
	// its lease only while a round trip takes a third of that.
	stepTimeout = 3 * time.Second
	// lateAfter is how long an echo takes on a link that counts as slow.
	lateAfter = stepTimeout / 3
)

var errNoEcho = errors.New("that metaserver closes the connection instead of responding")

// CheckBothWays returns an error unless this member can make a new connection to each port of member id, and large packets
// pass both ways. It wraps advice.ErrStalled if a connection was made and then timed out, and advice.ErrLate if the link is
// only slow. The member's Report says whether it can connect to this one.
func (l *Layer) CheckBothWays(ctx context.Context, id string) error {
	return l.checkPorts(ctx, id, true, true)
}

// CheckRoutinely is CheckBothWays with fewer large packets. An echo tests both directions, so only one of the two members
// asks for it. The client port gets no padding if it has TLS, because the handshake fills packets of the usual size.
func (l *Layer) CheckRoutinely(ctx context.Context, id string) error {
	return l.checkPorts(ctx, id, l.cfg.ID < id, l.cfg.Trust == nil)
}

func (l *Layer) checkPorts(ctx context.Context, id string, wantsEcho, wantsPadding bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.life, cancel)()
	const raftPort, clientPort = 0, 1
	ports := []string{cmp.Or(l.cfg.Places(id)...)}
	if l.cfg.Ports != nil {
		ports = append(ports, l.cfg.Ports(id)...)
	}
	results := make([]error, len(ports))
	var checks sync.WaitGroup
	for i, address := range ports {
		checks.Go(func() {
			var err error
			switch i {
			case raftPort:
				err = l.checkRaftPort(ctx, id, wantsEcho)
			case clientPort:
				err = l.checkClientPort(ctx, address, wantsPadding)
			default:
				err = l.checkOpen(address, stepTimeout)
			}
			if err != nil {
				results[i] = &links.PortError{Address: address, Err: l.excuseDistance(ctx, address, err)}
			}
		})
	}
	checks.Wait()
	if errors.Is(results[raftPort], advice.ErrLate) {
		return cmp.Or(cmp.Or(results[clientPort:]...), results[raftPort])
	}
	return cmp.Or(results...)
}

func (l *Layer) checkRaftPort(ctx context.Context, id string, wantsEcho bool) error {
	dialing, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	c, err := l.dialMember(dialing, "", id, RoleProcess)
	if advice.IsStall(err) {
		return advice.ErrStalled
	} else if err != nil {
		return err
	}
	defer c.Close()
	if !wantsEcho {
		return nil
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	began := time.Now()
	switch err := requestEcho(c); {
	case advice.IsStall(err):
		return advice.ErrStalled
	case err != nil:
		return errNoEcho
	case time.Since(began) > lateAfter:
		return advice.ErrLate
	}
	return nil
}

func requestEcho(c *conn) error {
	if err := c.SetDeadline(time.Now().Add(stepTimeout)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, new(Process)[:]); err != nil {
		return err
	}
	request := make([]byte, 1+mtuprobe.Size)
	request[0] = askEcho
	if _, err := c.Write(request); err != nil {
		return err
	}
	_, err := io.ReadFull(c, request[1:])
	return err
}

// serveEcho fails the caller's check while this member is muted, because it then takes no part in the group.
func (l *Layer) serveEcho(c *conn) {
	var request [1]byte
	if _, err := io.ReadFull(c, request[:]); err != nil || request[0] != askEcho || l.IsMuted() {
		return
	}
	echo := make([]byte, mtuprobe.Size)
	if _, err := io.ReadFull(c, echo); err == nil {
		_, _ = c.Write(echo)
	}
}

// checkClientPort passes a port that closes the connection, because a client with too many connections can cause that.
func (l *Layer) checkClientPort(ctx context.Context, addr string, wantsPadding bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var unconnected error
	c, err := l.cfg.Trust.Dial(ctx, addr, trust.Meta, func(ctx context.Context) (net.Conn, error) {
		c, err := l.connectPlain(ctx, addr)
		unconnected = err
		return c, err
	})
	if err == nil && wantsPadding {
		_ = mtuprobe.Send(ctx, c)
	} else if err == nil {
		_ = c.Close()
	}
	if unconnected == nil && ctx.Err() != nil {
		return advice.ErrStalled
	}
	return unconnected
}
