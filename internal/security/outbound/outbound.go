// Package outbound guards the connections that the leader opens to the servers of others: webhooks and OIDC providers.
// Whoever controls such a server's name can point it anywhere, so the guard sees each address after the name was resolved.
package outbound

import (
	"net/netip"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
)

// metadataServices are the cloud instance metadata addresses that are not link-local: Amazon's and Google's for IPv6,
// and Alibaba's.
var metadataServices = []string{"fd00:ec2::254", "fd20:ce::254", "100.100.100.200"}

// CheckAddress refuses the addresses at which clouds serve a machine's credentials. what names the destination in the
// error, such as "a webhook".
func CheckAddress(what string, address netip.Addr) error {
	switch address = address.Unmap().WithZone(""); {
	case address.IsLinkLocalUnicast() || address.IsMulticast() || address.IsUnspecified():
		return protocol.Errorf(protocol.InvalidArgument, "%s cannot be at %s, which is a link-local, multicast or unspecified address", what, address)
	case slices.Contains(metadataServices, address.String()):
		return protocol.Errorf(protocol.InvalidArgument, "%s cannot be at %s, which is the metadata service of a cloud", what, address)
	}
	return nil
}

// Guard returns the Control of a net.Dialer. It calls check before a packet is sent.
func Guard(check func(netip.Addr) error) func(network, address string, _ syscall.RawConn) error {
	return func(_, address string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		return check(at.Addr())
	}
}
