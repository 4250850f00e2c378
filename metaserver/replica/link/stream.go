package link

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Stream is the part of a Layer that one raft transport uses. It can be closed and replaced
// by another one while the port stays open.
type Stream struct {
	layer *Layer
	done  chan struct{}
	once  sync.Once
}

var _ raft.StreamLayer = (*Stream)(nil)

// Stream returns a new Stream. Only one may be in use at a time.
func (l *Layer) Stream() *Stream { return &Stream{layer: l, done: make(chan struct{})} }

// Accept returns the next connection for raft. Both sides have exchanged their hellos
// already.
func (s *Stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.layer.accept:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	case <-s.layer.life.Done():
		return nil, net.ErrClosed
	}
}

// Addr returns the advertised address, which raft tells to other members.
func (s *Stream) Addr() net.Addr { return s.layer.Addr() }

// Close makes Accept return. The port and its connections stay open.
func (s *Stream) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// ByID makes raft use the id of a member wherever it would use an address: as the argument
// of [Stream.Dial], and in a saved vote. A vote belongs to a member, not to the address
// that the member had when it asked (*one vote*).
type ByID struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (ByID) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// Dial opens a connection for raft to the member with this id, which [ByID] passes in place
// of an address.
func (s *Stream) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(context.Background(), id, timeout)
}

func (s *Stream) dial(ctx context.Context, id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := s.layer.dialMember(ctx, "", string(id), RoleRaft)
	if err != nil {
		return nil, err
	}
	return c, nil
}
