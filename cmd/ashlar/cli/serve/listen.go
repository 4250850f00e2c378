package serve

import (
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/protocol"
)

// serverPort is a port of a server that --listen HOST sets.
type serverPort struct {
	// name is the prefix of the port's flags.
	name              string
	number            int
	listen, advertise *string
}

// listenAt makes the ports listen on host, unless their own flags say otherwise. It also advertises host to peers, so
// that the server's certificate is issued for that name.
func listenAt(cmd *cobra.Command, host string, ports []serverPort) error {
	if host == "" {
		return nil
	}
	if hasPort(host) {
		return protocol.Errorf(protocol.InvalidArgument, "--listen must be a host without a port, not %s; each port has a flag of its own, such as --%s-listen",
			protocol.Quote(host), ports[0].name)
	}
	if err := server.CheckHost(host); err != nil {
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

// hasPort reports whether what should be a host is a port, an address with a port, or a URL.
func hasPort(host string) bool {
	_, err := netip.ParseAddr(host)
	hasStrayColon := err != nil && strings.Contains(host, ":")
	return hasStrayColon || isNumber(host)
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// refuseServerPort refuses a port in --listen of `ashlar server`. The start would take it for a name that does not resolve.
func refuseServerPort(listen string) error {
	if !hasPort(listen) {
		return nil
	}
	address := listen
	if isNumber(listen) {
		address = "127.0.0.1:" + listen
	} else if _, _, err := net.SplitHostPort(listen); err != nil || strings.Contains(listen, "/") {
		address = "HOST:PORT"
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"--listen must be a host without a port, not %s; `--s3-listen %s` sets the address of S3, and --base-port moves all ports",
		protocol.Quote(listen), address)
}
