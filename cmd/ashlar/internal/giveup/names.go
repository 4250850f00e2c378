package giveup

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ResolveNames replaces a host, or the first label of a host name, with the name of its machine, and a zone with the
// names of its machines. It keeps a name that a machine has or had, or that does not stand for exactly one whole machine.
// nodes include removed ones.
func ResolveNames(names []string, nodes []*pb.NodeInfo) (resolved []string) {
	for _, name := range expandZones(names, nodes) {
		resolved = append(resolved, resolveName(name, nodes))
	}
	return resolved
}

// expandZones replaces each zone that no machine was ever named after with its machines.
func expandZones(names []string, nodes []*pb.NodeInfo) (expanded []string) {
	for _, name := range names {
		var machines []string
		for _, info := range nodes {
			if n := info.GetNode(); n.GetZone() == name && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
				machines = append(machines, topology.MachineOf(n))
			}
		}
		if len(machines) == 0 || slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool { return topology.MachineOf(n.GetNode()) == name }) {
			machines = []string{name}
		}
		expanded = append(expanded, slices.Compact(slices.Sorted(slices.Values(machines)))...)
	}
	return expanded
}

// MachineOf returns the name of a metaserver's machine, or its host if it has none.
func MachineOf(m *pb.MetaMember) string {
	return cmp.Or(m.GetMachine(), hostport.Host(m.GetClientAddress()))
}

// sortNames returns the machines that names stand for, and the names that are only hosts. It refuses any other name.
func sortNames(status *pb.ClusterStatus, nodes []*pb.NodeInfo, names []string) (machines, hosts []string, err error) {
	var knownMachines, knownHosts []string
	for _, n := range nodes {
		knownMachines = append(knownMachines, topology.MachineOf(n.GetNode()))
		knownHosts = append(knownHosts, hostport.Host(n.GetNode().GetAddress()))
	}
	for _, m := range status.GetMembers() {
		knownMachines = append(knownMachines, m.GetMachine())
		knownHosts = append(knownHosts, MachineOf(m))
	}
	for _, name := range expandZones(names, nodes) {
		if machine := resolveName(name, nodes); machine != "" && slices.Contains(knownMachines, machine) {
			machines = append(machines, machine)
		} else {
			hosts = append(hosts, name)
		}
	}
	return machines, hosts, CheckNames(hosts, knownHosts)
}

func resolveName(name string, nodes []*pb.NodeInfo) string {
	var members []*pb.BlockNode
	former := name
	for _, info := range nodes {
		switch n := info.GetNode(); {
		case n.GetState() != pb.NodeState_NODE_STATE_REMOVED:
			members = append(members, n)
		case isAt(n, name):
			former = topology.MachineOf(n)
		}
	}
	isMachine := func(machine string) bool {
		return slices.ContainsFunc(members, func(n *pb.BlockNode) bool { return topology.MachineOf(n) == machine })
	}
	at := slices.IndexFunc(members, func(n *pb.BlockNode) bool { return isAt(n, name) })
	switch {
	case isMachine(name), at < 0 && isMachine(former):
		return name
	case at < 0:
		return former
	case slices.ContainsFunc(members, func(n *pb.BlockNode) bool {
		return isAt(n, name) != (topology.MachineOf(n) == topology.MachineOf(members[at]))
	}):
		return name
	}
	return topology.MachineOf(members[at])
}

func isAt(n *pb.BlockNode, name string) bool {
	host := hostport.Host(n.GetAddress())
	label, _, _ := strings.Cut(host, ".")
	_, notIP := netip.ParseAddr(host)
	return name != "" && (host == name || label == name && notIP != nil)
}
