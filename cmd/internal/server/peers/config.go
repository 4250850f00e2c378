package peers

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// MinSecret is the minimum length of the cluster secret, in bytes.
	MinSecret = 32
	// MaxPeers bounds the peer list. Further machines can join without being listed.
	MaxPeers = 32
)

// Config describes one machine and its peers.
type Config struct {
	// Peers must be the same list on all machines. Self is this machine, which need not be listed. All addresses are
	// normalized by Address.
	Peers  []string
	Self   string
	Secret string
	Logger *slog.Logger
}

// Address returns HOST or HOST:PORT in the form in which peers compare it. It does not resolve the host.
func Address(text string, defaultPort int) (string, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), strconv.Itoa(defaultPort)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || !join.IsHost(host) {
		return "", protocol.Errorf(protocol.InvalidArgument, "%s is neither HOST nor HOST:PORT", protocol.Quote(text))
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	return net.JoinHostPort(host, strconv.FormatUint(number, 10)), nil
}

// Check returns InvalidArgument if the list or the secret cannot be used.
func (c Config) Check() error {
	if len(c.Secret) < MinSecret {
		return protocol.Errorf(protocol.InvalidArgument,
			"the cluster secret needs at least %d characters, and has %d; make one with `openssl rand -hex 32`, and give it to all machines",
			MinSecret, len(c.Secret))
	}
	if len(c.Peers) == 0 || len(c.Peers) > MaxPeers {
		return protocol.Errorf(protocol.InvalidArgument, "--peers must list 1 to %d peers, not %d; further machines can join without being in it",
			MaxPeers, len(c.Peers))
	}
	for i, peer := range c.Peers {
		if slices.Contains(c.Peers[:i], peer) {
			return protocol.Errorf(protocol.InvalidArgument, "the peer %s is in the list twice; remove one", peer)
		}
	}
	return nil
}
