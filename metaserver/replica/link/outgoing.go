package link

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ignoresMute is the key of a context whose dial goes through a muted port.
type ignoresMute struct{}

// NewOutgoingTransport returns a transport that accepts no calls, and makes its own even while the port is muted. It is
// for a member that has left the election, and still has entries to hand over. The caller closes it.
func (l *Layer) NewOutgoingTransport(timeout time.Duration) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: outgoingStream{l.Stream()}, MaxPool: 1, MaxRPCsInFlight: 1, Timeout: timeout,
		Logger: hclog.NewNullLogger(), ServerAddressProvider: ByID{},
	})
}

type outgoingStream struct{ *Stream }

func (s outgoingStream) Accept() (net.Conn, error) {
	<-s.done
	return nil, net.ErrClosed
}

func (s outgoingStream) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(context.WithValue(context.Background(), ignoresMute{}, true), id, timeout)
}
