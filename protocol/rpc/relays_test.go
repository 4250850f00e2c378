package rpc

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// relayBed is a leader and two followers that relay to it. All require a key of their clients.
type relayBed struct {
	authority *trusttest.Authority
	key       access.Key
	leader    string
	followers map[string]*Server
	// largest is the size of the largest write that passes between a client and the leader; 0 means any.
	largest atomic.Int64
	// caller describes who made the last call to the leader.
	caller atomic.Value
}

type caller struct {
	key  any
	role string
	from netip.Addr
}

func newRelayBed(t *testing.T, hasTLS bool) *relayBed {
	b := &relayBed{key: access.Key{ID: access.MakeID([10]byte{1}), Secret: access.Secret{1}}, followers: map[string]*Server{}}
	if hasTLS {
		b.authority = trusttest.New(t)
	}
	newServer := func(mayRelay func(context.Context, string) bool) *Server {
		s := NewServer(ServerConfig{
			Cluster: inTestCluster, Trust: b.issue(t, trust.Meta), Roles: trust.Table{protocol.PathPrepare: trust.Anybody},
			FindKey: b.findKey, MayRelay: mayRelay,
		})
		Handle(s, protocol.PathPrepare, func(ctx context.Context, _ *pb.PrepareRequest) (*pb.PrepareAnswer, error) {
			role, _, _ := strings.Cut(CertificateOf(ctx), " ")
			b.caller.Store(caller{KeyOf(ctx), role, Caller(ctx)})
			return &pb.PrepareAnswer{}, nil
		})
		return s
	}
	b.leader = startServer(t, newServer(nil))
	for range 2 {
		s := newServer(func(_ context.Context, addr string) bool { return addr == b.leader })
		addr, _ := serveOn(t, s)
		t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
		b.followers[addr] = s
	}
	return b
}

func (b *relayBed) issue(t *testing.T, role trust.Roles) *trust.Source {
	if b.authority == nil {
		return nil
	}
	return trusttest.Open(t, b.authority.Issue(role))
}

func (b *relayBed) findKey(_ context.Context, shown KeyShown) (any, trust.Roles, error) {
	if shown.Certificate.Role == trust.Meta {
		return nil, 0, nil
	}
	id, proof, err := access.ParseHeader(shown.Header)
	if err != nil || !b.key.Secret.IsProven(id, shown.Binding, proof) {
		return nil, 0, protocol.Errorf(protocol.Unauthorized, "wrong proof")
	}
	return id, trust.Client, nil
}

func (b *relayBed) listFollowers(string) (addresses []string) {
	for addr := range b.followers {
		addresses = append(addresses, addr)
	}
	return addresses
}

func (b *relayBed) newClient(t *testing.T) *Client {
	relays := relay.NewPaths(b.listFollowers, nil)
	t.Cleanup(relays.Close)
	return newTestClient(t, ClientConfig{
		Trust: b.issue(t, trust.Client), Servers: trust.Meta, Key: b.key, Relays: relays, Timeout: time.Hour,
		WrapConn: func(c net.Conn) net.Conn {
			if c.RemoteAddr().String() != b.leader {
				return c
			}
			return &lossyConn{TCPConn: c.(*net.TCPConn), largest: &b.largest}
		},
	})
}

func (b *relayBed) call(t *testing.T, c *Client) error {
	return c.Call(t.Context(), b.leader, protocol.PathPrepare, &pb.PrepareRequest{Hashes: make([]byte, 4096)}, &pb.PrepareAnswer{})
}

// lossyConn loses a write that is too large. As in TCP, nothing after it arrives.
type lossyConn struct {
	*net.TCPConn
	largest *atomic.Int64
	isStuck bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if largest := c.largest.Load(); c.isStuck || largest > 0 && int64(len(p)) > largest {
		c.isStuck = true
		return len(p), nil
	}
	return c.TCPConn.Write(p)
}

func TestCallsAreRelayedWhileTheDirectPathFails(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for name, fault := range map[string]struct {
		hasTLS  bool
		largest int64
	}{
		"everything is lost": {true, 1}, "the handshake passes": {true, 3000}, "without TLS": {false, 1400},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newRelayBed(t, fault.hasTLS)
			c := b.newClient(t)
			if err := b.call(t, c); err != nil {
				t.Fatal(err)
			}
			direct, d := b.caller.Swap(caller{}), c.cfg.Relays.DestinationOf(b.leader)
			b.largest.Store(fault.largest)
			// The call that is stuck ends long before its timeout, and is not repeated.
			wantKind(t, b.call(t, c), protocol.UnknownOutcome)
			if err := b.call(t, c); err != nil || b.caller.Load() != direct {
				t.Fatalf("the caller was %v, and is %v: %v", direct, b.caller.Load(), err)
			}

			if err := b.followers[d.CurrentPath().Via].Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			d.Checked.Store(&time.Time{})
			wait.Until(t, "the other follower relays", func() bool { return b.call(t, c) == nil })

			b.largest.Store(0)
			d.Checked.Store(&time.Time{})
			wait.Until(t, "calls are direct again", func() bool { return b.call(t, c) == nil && d.CurrentPath().Via == "" })
		})
	}
}

func TestAServerThatWorksIsNotRelayed(t *testing.T) {
	b := newRelayBed(t, true)
	c := b.newClient(t)
	if via := c.cfg.Relays.DestinationOf(b.leader).ChoosePath(c.probePath); via != "" {
		t.Errorf("calls go through %s", via)
	}
}

// An overloaded server must not get a second handshake because the first is slow.
func TestASlowProbeIsNotRepeated(t *testing.T) {
	b := newRelayBed(t, true)
	cfg := b.newClient(t).cfg
	var direct atomic.Int32
	relaying, noteRelaying := context.WithCancel(t.Context())
	defer noteRelaying()
	cfg.WrapConn = func(c net.Conn) net.Conn {
		if c.RemoteAddr().String() == b.leader {
			direct.Add(1)
			<-relaying.Done()
			return c
		}
		noteRelaying()
		return &lossyConn{TCPConn: c.(*net.TCPConn), largest: &b.largest, isStuck: true}
	}
	d := cfg.Relays.DestinationOf(b.leader)
	d.SetPath(b.listFollowers("")[0])
	if via := d.ChoosePath(newTestClient(t, cfg).probePath); via != "" || direct.Load() != 1 {
		t.Errorf("calls go through %q, after %d direct probes", via, direct.Load())
	}
}

func TestThePathStaysIfNoneWorks(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newRelayBed(t, true)
	c, via := b.newClient(t), b.listFollowers("")[0]
	d := c.cfg.Relays.DestinationOf(b.leader)
	d.SetPath(via)
	b.largest.Store(1)
	for _, s := range b.followers {
		_ = s.Shutdown(t.Context())
	}
	if got := d.ChoosePath(c.probePath); got != via {
		t.Errorf("the path has changed from %s to %q", via, got)
	}
}

func TestTheServerSeesTheAddressThatARelayNames(t *testing.T) {
	b := newRelayBed(t, true)
	follower, c := newTestClient(t, ClientConfig{Trust: b.issue(t, trust.Meta)}), b.newClient(t)
	// A client on the relay's loopback has the relay's address.
	for named, want := range map[string]string{"192.0.2.7": "192.0.2.7", "127.0.0.7": "127.0.0.1"} {
		tunnel, err := follower.openTunnel(t.Context(), b.leader, trust.Meta, pathRelayed, named)
		if err != nil {
			t.Fatal(err)
		}
		cfg := c.cfg
		cfg.WrapConn = func(conn net.Conn) net.Conn {
			_ = conn.Close()
			return tunnel
		}
		if err := b.call(t, newTestClient(t, cfg)); err != nil {
			t.Fatal(err)
		}
		if got := b.caller.Load(); got != (caller{b.key.ID, "client", netip.MustParseAddr(want)}) {
			t.Errorf("the relay names %s, and the caller is %v", named, got)
		}
	}
}

func TestAPortThatAcceptsPlainTextStillNeedsTLSOfARelay(t *testing.T) {
	source := trusttest.Open(t, trusttest.New(t).Issue(trust.Meta))
	source.Mix()
	addr := startServer(t, NewServer(ServerConfig{Trust: source}))
	_, err := newTestClient(t, ClientConfig{}).openTunnel(t.Context(), addr, trust.Meta, pathRelayed, "192.0.2.7")
	if err == nil || !strings.Contains(err.Error(), "a relay must use TLS") {
		t.Errorf("without TLS: %v", err)
	}
}

func TestTunnelsAreRefused(t *testing.T) {
	b := newRelayBed(t, true)
	followers := b.listFollowers("")
	keyless := newTestClient(t, ClientConfig{Trust: b.issue(t, trust.Client)})
	metaserver := newTestClient(t, ClientConfig{Trust: b.issue(t, trust.Meta)})
	for _, tc := range []struct {
		client                      *Client
		server, path, address, want string
	}{
		{keyless, followers[0], pathRelay, b.leader, "wrong proof"},
		{b.newClient(t), followers[0], pathRelay, followers[1], "this server does not relay to"},
		{b.newClient(t), b.leader, pathRelay, followers[1], "this server does not relay to"},
		{b.newClient(t), b.leader, pathRelayed, "127.0.0.7", "requires the role meta"},
		{metaserver, b.leader, pathRelayed, "nowhere", "must be an IP address"},
	} {
		_, err := tc.client.openTunnel(t.Context(), tc.server, trust.Meta, tc.path, tc.address)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s for %s: %v, want %q", tc.path, tc.address, err, tc.want)
		}
	}
}

func TestAProbeIsLargeInBothDirections(t *testing.T) {
	resp, _ := sendByHand(t, "GET", startServer(t, NewServer(ServerConfig{})), mtuprobe.Path, "", mtuprobe.Header, mtuprobe.Padding)
	if got := len(resp.Header.Get(mtuprobe.Header)); got != mtuprobe.Size {
		t.Errorf("the response has %d bytes of padding", got)
	}
}
