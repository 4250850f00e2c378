package admission

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CheckReachable refuses a blockserver that advertises an address which only its own
// machine can use, if the cluster has servers on other machines. Clients there would reach
// nothing, or another server. A blockserver that is registered with that address already is
// accepted. caller is the address that the request came from. Servers with an address of
// that machine do not count as being on another one.
func CheckReachable(r state.Reader, q *pb.RegisterRequest, caller netip.Addr) error {
	if !isLocal(q.GetAddress()) {
		return nil
	}
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	elsewhere := ""
	for _, n := range nodes {
		switch {
		case n.GetState() == pb.NodeState_NODE_STATE_REMOVED:
		case bytes.Equal(n.GetIdentity(), q.GetIdentity()):
			if n.GetAddress() == q.GetAddress() {
				return nil
			}
		case !isLocal(n.GetAddress()) && !isOnMachine(n.GetAddress(), caller):
			elsewhere = "a blockserver at " + n.GetAddress()
		}
	}
	status, err := state.Status(r)
	if err != nil {
		return err
	}
	for _, m := range status.GetMembers() {
		if at := m.GetClientAddress(); at != "" && !isLocal(at) && !isOnMachine(at, caller) {
			elsewhere = "a metaserver at " + m.GetClientAddress()
		}
	}
	if elsewhere == "" {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"the blockserver says that it is reached at %s, which only its own machine can use, and the cluster has %s; start it with --listen HOST or --advertise HOST:PORT, an address that all clients and servers reach",
		protocol.Quote(q.GetAddress()), elsewhere)
}

// isOnMachine reports whether addr certainly belongs to the machine that the request came
// from. That is caller's own address or, if the request came over loopback, any address of
// this machine.
func isOnMachine(addr string, caller netip.Addr) bool {
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !caller.IsValid() {
		return false
	}
	ip := at.Addr().Unmap()
	if !caller.IsLoopback() {
		return ip == caller
	}
	own, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(own, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip.AsSlice())
	})
}

// isLocal reports whether an address, such as localhost, means the machine on which it is
// used.
func isLocal(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
	}
	return ip.Unmap().IsLoopback() || ip.IsUnspecified()
}
