package link

import (
	"cmp"
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/probe"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A member cannot see by itself whether others can connect to it, so it asks them to try. Heartbeats are small, so it also
// has large packets echoed. Both follow the response on a RoleProcess connection:
//
//	request:  askCallBack uint8
//	response: length uint16 │ an address of the caller that cannot be used; empty if all can
//	request:  probe.Size bytes
//	response: the same bytes
//
// Release 0.6 closes the connection after the first response, and earlier ones before it. The responder dials only the
// addresses that it has on record for the caller.
const askCallBack = 1

// stepTimeout bounds each step of CheckBothWays: a handshake, or an echo. Load does not use it up, because a leader keeps
// its lease only while a round trip takes a third of that.
const stepTimeout = 3 * time.Second

// CheckBothWays returns an error unless new connections work between this member and member id: one from here that
// carries large packets both ways, and one from there to each port of this member. The error wraps advice.ErrStalled if
// the connection from here was made, and then timed out.
func (l *Layer) CheckBothWays(ctx context.Context, id string) error {
	dialing, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	c, err := l.dialMember(dialing, "", id, RoleProcess)
	if err != nil {
		return explainFailedCheck(id, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	closed, err := requestCallBack(c)
	if err == nil {
		err = requestEcho(c)
	} else if !advice.IsStall(err) && !l.takeCalled(id) {
		// An earlier release does not call back, but it asks every member for its term each second.
		return protocol.Errorf(protocol.Unavailable, "no call of metaserver %.12s arrives at %s", id, l.cfg.Advertise)
	}
	switch {
	case advice.IsStall(err):
		return explainFailedCheck(id, err)
	case closed != "":
		return protocol.Errorf(protocol.Unavailable, "metaserver %.12s cannot connect to %s", id, closed)
	}
	return nil
}

func explainFailedCheck(id string, err error) error {
	if advice.IsStall(err) {
		err = advice.ErrStalled
	}
	return protocol.Errorf(protocol.Unavailable, "it cannot connect to metaserver %.12s: %w", id, err)
}

func requestEcho(c *conn) error {
	if err := c.SetDeadline(time.Now().Add(stepTimeout)); err != nil {
		return err
	}
	echo := make([]byte, probe.Size)
	if _, err := c.Write(echo); err != nil {
		return err
	}
	_, err := io.ReadFull(c, echo)
	return err
}

func requestCallBack(c *conn) (closed string, err error) {
	if err := c.SetDeadline(time.Now().Add(2 * stepTimeout)); err != nil {
		return "", err
	}
	if _, err := io.ReadFull(c, new(Process)[:]); err != nil {
		return "", err
	}
	if _, err := c.Write([]byte{askCallBack}); err != nil {
		return "", err
	}
	return readText(c)
}

// takeCalled reports whether member id has asked for this member's term since the last call of takeCalled.
func (l *Layer) takeCalled(id string) (called bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for open := range l.conns {
		if c := open.(*conn); c.called.Load() && c.caller == id {
			c.called.Store(false)
			called = true
		}
	}
	return called
}

// serveCallBack connects to the ports of the caller, if it asks for that. A muted member does not, because its disk may
// hang.
func (l *Layer) serveCallBack(c *conn) {
	if l.cfg.Ports == nil || l.isMuted() {
		return
	}
	var request [1]byte
	if _, err := io.ReadFull(c, request[:]); err != nil || request[0] != askCallBack {
		return
	}
	const clientPort = 1
	ports := [][]string{l.cfg.Places(c.caller)}
	for _, address := range l.cfg.Ports(c.caller) {
		ports = append(ports, []string{address})
	}
	closed := make([]string, len(ports))
	var calling sync.WaitGroup
	for i, addresses := range ports {
		works := func(a string) bool { return l.IsOpen(a, stepTimeout) }
		if i == clientPort {
			works = l.servesClients
		}
		calling.Go(func() {
			if len(addresses) > 0 && !slices.ContainsFunc(addresses, works) {
				closed[i] = addresses[0]
			}
		})
	}
	calling.Wait()
	_ = c.SetDeadline(time.Now().Add(2 * stepTimeout))
	_, _ = c.Write(appendText(nil, cmp.Or(closed...)))
	echo := make([]byte, probe.Size)
	if _, err := io.ReadFull(c, echo); err == nil {
		_, _ = c.Write(echo)
	}
}

// servesClients reports whether large packets pass to and from a client port. A port that closes the connection passes,
// because a client with too many connections can cause that.
func (l *Layer) servesClients(addr string) bool {
	ctx, cancel := context.WithTimeout(l.life, stepTimeout)
	defer cancel()
	connected := false
	c, err := l.cfg.Trust.Dial(ctx, addr, trust.Meta, func(ctx context.Context) (net.Conn, error) {
		c, err := l.connectPlain(ctx, addr)
		connected = err == nil
		return c, err
	})
	if err == nil {
		_ = probe.Send(ctx, c)
	}
	return connected && ctx.Err() == nil
}
