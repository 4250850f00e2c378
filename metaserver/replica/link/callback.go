package link

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// A member cannot see by itself whether others can connect to it, so it asks them to try. The request follows the
// response on a RoleProcess connection, which earlier releases close at that point:
//
//	request:  askCallBack uint8
//	response: length uint16 │ an address of the caller that accepts no connection; empty if all do
//
// The responder dials only the addresses that it has on record for the caller.
const askCallBack = 1

// connectTimeout bounds one connection of CheckBothWays. It leaves time for TCP to repeat a lost packet.
const connectTimeout = 2500 * time.Millisecond

// CheckBothWays returns an error if this member cannot make a new connection to member id, or if that member cannot make
// one to each port of this one. A member that accepts a connection and is then slow or busy causes no error.
func (l *Layer) CheckBothWays(ctx context.Context, id string) error {
	dialing, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c, err := l.dialMember(dialing, "", id, RoleProcess)
	switch {
	case isOverload(err):
		return nil
	case err != nil:
		return protocol.Errorf(protocol.Unavailable, "it cannot connect to metaserver %.12s: %w", id, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	switch closed, err := l.requestCallBack(ctx, c); {
	case err == nil && closed != "":
		return protocol.Errorf(protocol.Unavailable, "metaserver %.12s cannot connect to %s", id, closed)
	case err != nil && !isOverload(err) && !l.takeCalled(id):
		// An earlier release does not call back, but it asks every member for its term each second.
		return protocol.Errorf(protocol.Unavailable, "no call of metaserver %.12s arrives at %s", id, l.cfg.Advertise)
	}
	return nil
}

// isOverload reports whether an error may come from load alone. The kernel accepts connections for a busy process too.
func isOverload(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	late, ok := errors.AsType[net.Error](err)
	return ok && late.Timeout() || protocol.KindOf(err) == protocol.Busy
}

func (l *Layer) requestCallBack(ctx context.Context, c *conn) (closed string, err error) {
	if err := c.SetDeadline(l.exchangeDeadline(ctx)); err != nil {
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
	ports := [][]string{l.cfg.Places(c.caller)}
	for _, address := range l.cfg.Ports(c.caller) {
		ports = append(ports, []string{address})
	}
	closed := make([]string, len(ports))
	var calling sync.WaitGroup
	for i, addresses := range ports {
		calling.Go(func() {
			if len(addresses) > 0 && !slices.ContainsFunc(addresses, func(a string) bool { return l.IsOpen(a, connectTimeout) }) {
				closed[i] = addresses[0]
			}
		})
	}
	calling.Wait()
	_, _ = c.Write(appendText(nil, cmp.Or(closed...)))
}
