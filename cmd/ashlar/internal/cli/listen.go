package cli

import (
	"net"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/config"
	"github.com/ashlar/ashlar/protocol"
)

// serverPort is a port of a server that --listen HOST sets.
type serverPort struct {
	// name is the beginning of the port's own flags.
	name              string
	number            int
	listen, advertise *string
}

// listenAt makes the ports listen on host, unless their own flags say otherwise. Others reach them
// under the same name, so that the certificate is for it.
func listenAt(cmd *cobra.Command, host string, ports []serverPort) error {
	if host == "" {
		return nil
	}
	if err := checkHost(host); err != nil {
		return err
	}
	for _, p := range ports {
		if config.IsGiven(cmd, p.name+"-listen") {
			continue
		}
		*p.listen = net.JoinHostPort(host, strconv.Itoa(p.number))
		if *p.advertise == "" && net.ParseIP(host) == nil {
			*p.advertise = *p.listen
		}
	}
	return nil
}

// checkHost refuses a name that means this machine only. Some systems give their own name such an
// address in /etc/hosts. The server would then listen on loopback, without TLS.
func checkHost(host string) error {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return protocol.Errorf(protocol.InvalidArgument, "--listen must be a host without a port, not %s", protocol.Quote(host))
	}
	if host == "localhost" || net.ParseIP(host) != nil {
		return nil
	}
	at, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--listen: the host name does not resolve; give a name or address of this machine: %w", err)
	}
	if at.IP.IsLoopback() {
		return protocol.Errorf(protocol.InvalidArgument, "--listen: %s is %s on this machine, which others cannot reach; name the address of this machine, or correct /etc/hosts", protocol.Quote(host), at)
	}
	return nil
}
