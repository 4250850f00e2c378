package metaserver

import (
	"context"
	"net"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/protocol"
)

// port is a listener, with the address that others use for it.
type port struct {
	net.Listener
	advertise string
}

// ports are the three ports of a metaserver.
type ports struct{ client, raft, admin port }

// listen opens all three ports, or none.
func listen(ctx context.Context, cfg Config) (p ports, err error) {
	all := []struct {
		name      string
		address   string
		ready     net.Listener
		advertise string
		into      *port
	}{
		{"client", cfg.ClientListen, cfg.ClientListener, cfg.ClientAdvertise, &p.client},
		{"raft", cfg.RaftListen, cfg.RaftListener, cfg.RaftAdvertise, &p.raft},
		{"admin", cfg.AdminListen, cfg.AdminListener, cfg.AdminAdvertise, &p.admin},
	}
	for _, one := range all {
		*one.into, err = openPort(ctx, one.name, one.address, one.ready, one.advertise, cfg.Insecure || cfg.trust != nil || cfg.wantsAuthority())
		if err != nil {
			p.close()
			return ports{}, err
		}
	}
	return p, nil
}

func openPort(ctx context.Context, name, address string, ready net.Listener, advertise string, anywhere bool) (port, error) {
	if ready == nil {
		if address == "" {
			return port{}, protocol.Errorf(protocol.InvalidArgument, "the %s port has no address to listen on", name)
		}
		var err error
		if ready, err = (&net.ListenConfig{}).Listen(ctx, "tcp", address); err != nil {
			return port{}, protocol.Errorf(protocol.Unavailable, "the %s port: %w", name, err)
		}
	}
	p := port{Listener: ready, advertise: advertise}
	if err := p.checkAddresses(name, anywhere); err != nil {
		_ = ready.Close()
		return port{}, err
	}
	return p, nil
}

// checkAddresses refuses an address that other machines can reach, unless anywhere is set.
// It also sets the advertised address.
func (p *port) checkAddresses(name string, anywhere bool) error {
	tcp, ok := p.Addr().(*net.TCPAddr)
	if ok && !tcp.IP.IsLoopback() && !anywhere {
		return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument,
			"the %s port at %s can be reached from other machines and has no TLS; join with a --token, name a certificate with --tls-cert, --tls-key and --tls-ca, listen on 127.0.0.1, or accept that with --insecure", name, p.Addr()))
	}
	if p.advertise != "" {
		return nil
	}
	if ok && tcp.IP.IsUnspecified() {
		return protocol.Errorf(protocol.InvalidArgument,
			"the %s port listens on every address (%s); also give the address to advertise, at which others reach it", name, p.Addr())
	}
	p.advertise = p.Addr().String()
	return nil
}

// close closes all open ports.
func (p ports) close() {
	for _, one := range []port{p.client, p.raft, p.admin} {
		if one.Listener != nil {
			_ = one.Close()
		}
	}
}

// hosts returns the hosts of the advertised addresses, and those on which the server listens.
func (p ports) hosts() (out []string) {
	add := func(addr string) {
		if host, _, err := net.SplitHostPort(addr); err == nil && !slices.Contains(out, host) {
			out = append(out, host)
		}
	}
	for _, one := range []port{p.client, p.raft, p.admin} {
		add(one.advertise)
		if tcp, ok := one.Addr().(*net.TCPAddr); ok && !tcp.IP.IsUnspecified() {
			add(tcp.String())
		}
	}
	return out
}

// isLoopback reports whether no other machine can reach any of the ports.
func (p ports) isLoopback() bool {
	for _, one := range []port{p.client, p.raft, p.admin} {
		if tcp, ok := one.Addr().(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
			return false
		}
	}
	return true
}
