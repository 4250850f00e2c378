package giveup

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ResolveNames replaces a host, or the first label of a host name, with the name of its machine, which is the zone of its
// nodes. It keeps a name that is a zone, or that does not stand for exactly one whole zone. nodes include removed ones.
func ResolveNames(names []string, nodes []*pb.NodeInfo) (resolved []string) {
	for _, name := range names {
		resolved = append(resolved, resolveName(name, nodes))
	}
	return resolved
}

// MachineOf returns the name of a metaserver's machine, or its host if it has none.
func MachineOf(m *pb.MetaMember) string {
	return cmp.Or(m.GetMachine(), hostport.Host(m.GetClientAddress()))
}

// sortNames returns the zones that names stand for, and the names that are only hosts. It refuses any other name.
func sortNames(status *pb.ClusterStatus, nodes []*pb.NodeInfo, names []string) (zones, hosts []string, err error) {
	var knownZones, knownHosts []string
	for _, n := range nodes {
		knownZones = append(knownZones, n.GetNode().GetZone())
		knownHosts = append(knownHosts, hostport.Host(n.GetNode().GetAddress()))
	}
	for _, m := range status.GetMembers() {
		knownZones = append(knownZones, m.GetMachine())
		knownHosts = append(knownHosts, MachineOf(m))
	}
	for _, name := range names {
		if zone := resolveName(name, nodes); zone != "" && slices.Contains(knownZones, zone) {
			zones = append(zones, zone)
		} else {
			hosts = append(hosts, name)
		}
	}
	return zones, hosts, CheckNames(hosts, knownHosts)
}

func resolveName(name string, nodes []*pb.NodeInfo) string {
	var members []*pb.BlockNode
	former := name
	for _, info := range nodes {
		switch n := info.GetNode(); {
		case n.GetState() != pb.NodeState_NODE_STATE_REMOVED:
			members = append(members, n)
		case isAt(n, name):
			former = n.GetZone()
		}
	}
	isZone := func(zone string) bool {
		return slices.ContainsFunc(members, func(n *pb.BlockNode) bool { return n.GetZone() == zone })
	}
	at := slices.IndexFunc(members, func(n *pb.BlockNode) bool { return isAt(n, name) })
	switch {
	case isZone(name), at < 0 && isZone(former):
		return name
	case at < 0:
		return former
	case slices.ContainsFunc(members, func(n *pb.BlockNode) bool { return isAt(n, name) != (n.GetZone() == members[at].GetZone()) }):
		return name
	}
	return members[at].GetZone()
}

func isAt(n *pb.BlockNode, name string) bool {
	host := hostport.Host(n.GetAddress())
	label, _, _ := strings.Cut(host, ".")
	_, notIP := netip.ParseAddr(host)
	return name != "" && (host == name || label == name && notIP != nil)
}
