package giveup

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindNodes returns the nodes of machines, except removed ones, and notes for the operator. all includes removed nodes.
func FindNodes(names []string, all []*pb.NodeInfo) (nodes []*pb.BlockNode, notes []string, err error) {
	var machines, known []string
	for _, name := range expandZones(names, all) {
		machines = append(machines, resolveName(name, all))
	}
	members := listMembers(all)
	for _, info := range all {
		n, machine := info.GetNode(), topology.MachineOf(info.GetNode())
		isRemoved := n.GetState() == pb.NodeState_NODE_STATE_REMOVED
		// If the zone of a removed machine has others, the operator may mean those.
		if isRemoved && slices.ContainsFunc(members, func(other *pb.BlockNode) bool { return other.GetZone() == machine }) {
			continue
		}
		known = append(known, machine)
		if !isRemoved && slices.Contains(machines, machine) {
			nodes = append(nodes, n)
		}
	}
	return nodes, DescribeRestOfZones(names, machines, members), CheckNames(machines, known)
}

// DescribeRestOfZones returns a note for each of names that is also a zone with other machines than those in machines.
func DescribeRestOfZones(names, machines []string, nodes []*pb.BlockNode) (notes []string) {
	for _, name := range names {
		rest := slices.DeleteFunc(listMachinesIn(name, nodes), func(machine string) bool { return slices.Contains(machines, machine) })
		if len(rest) > 0 {
			notes = append(notes, fmt.Sprintf("%s means one machine, not its zone. For the whole zone, also name %s.", name, strings.Join(rest, ",")))
		}
	}
	return notes
}

func listMembers(all []*pb.NodeInfo) (members []*pb.BlockNode) {
	for _, info := range all {
		if n := info.GetNode(); n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			members = append(members, n)
		}
	}
	return members
}

// listMachinesIn returns the machines that have one of these nodes in the zone.
func listMachinesIn(zone string, nodes []*pb.BlockNode) (machines []string) {
	for _, n := range nodes {
		if n.GetZone() == zone {
			machines = append(machines, topology.MachineOf(n))
		}
	}
	slices.Sort(machines)
	return slices.Compact(machines)
}

// expandZones replaces each zone that no machine was ever named after with its machines, unless one of them also has a
// node in another zone.
func expandZones(names []string, all []*pb.NodeInfo) (expanded []string) {
	members := listMembers(all)
	for _, name := range names {
		machines := listMachinesIn(name, members)
		isOutside := func(n *pb.BlockNode) bool {
			return n.GetZone() != name && slices.Contains(machines, topology.MachineOf(n))
		}
		if len(machines) == 0 || hasMachine(all, name) || slices.ContainsFunc(members, isOutside) {
			machines = []string{name}
		}
		expanded = append(expanded, machines...)
	}
	return expanded
}

func hasMachine(nodes []*pb.NodeInfo, machine string) bool {
	return slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool { return topology.MachineOf(n.GetNode()) == machine })
}

// MachineOf returns the name of a metaserver's machine, or its host if it has none.
func MachineOf(m *pb.MetaMember) string {
	return cmp.Or(m.GetMachine(), hostport.Host(m.GetClientAddress()))
}

// sortNames returns the machines that names stand for, and the names that stand for hosts. It refuses any other name.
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
		machine := resolveName(name, nodes)
		isMachine := machine != "" && slices.Contains(knownMachines, machine)
		if isMachine {
			machines = append(machines, machine)
		}
		// Nodes that have last registered before the migration lack the name of their machine, which may be its host's.
		if !isMachine || !hasMachine(nodes, machine) {
			hosts = append(hosts, name)
		}
	}
	return machines, hosts, CheckNames(hosts, knownHosts)
}

// resolveName replaces a host, or the first label of a host name, with the name of its machine. It keeps a name that a
// machine has, or that does not stand for exactly one whole machine. nodes include removed ones.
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
