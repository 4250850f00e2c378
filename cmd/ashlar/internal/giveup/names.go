package giveup

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/hostport"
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
