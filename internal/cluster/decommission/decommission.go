// Package decommission finds the machines of `ashlar server` whose metaservers should leave the Raft group, because all their
// nodes are drained. Such machines are about to be switched off, and must not take the quorum with them.
//
// The leader, the machines and `ashlar node drain` share it, so that none starts what another retires.
//
// If two machines keep their blocks, a drained one stays as the third voter: the cluster then still survives the loss of
// a machine, and keeps its quorum without the drained one.
package decommission

import (
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Machines has labels of metaservers.
type Machines struct {
	// Leaving are the machines whose metaservers should retire.
	Leaving []string
	// Last is the only machine with nodes that are not drained, or "".
	Last string
	// NeedsDrained means that a machine should run a metaserver even if it has no such node.
	NeedsDrained bool
}

// Find reads the nodes of s, and the machines, addresses and votes of its members.
func Find(s *pb.ClusterStatus) (found Machines) {
	var kept []*pb.BlockNode
	var places [][2]string
	for _, n := range s.GetNodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_DRAINED {
			continue
		}
		kept = append(kept, n)
		if place := [2]string{topology.MachineOf(n), hostport.Host(n.GetAddress())}; !slices.Contains(places, place) {
			places = append(places, place)
		}
	}
	found.NeedsDrained = len(places) == 0 || len(places) == 2
	third := ""
	for _, member := range s.GetMembers() {
		label := member.GetMachine()
		// A node that has registered no machine is known by its zone, and an operator may have given it another one.
		isThere := func(n *pb.BlockNode) bool {
			isOfOther := slices.ContainsFunc(s.GetMembers(), func(other *pb.MetaMember) bool { return other.GetMachine() == topology.MachineOf(n) })
			mayBeRenamed := n.GetMachine() == "" && !isOfOther
			return topology.MachineOf(n) == label || mayBeRenamed && hostport.Host(n.GetAddress()) == hostport.Host(member.GetClientAddress())
		}
		switch keeps := slices.ContainsFunc(kept, isThere); {
		case label == "" || len(places) == 0:
		case keeps && len(places) == 1:
			found.Last = label
		case !keeps && slices.ContainsFunc(s.GetNodes(), isThere):
			if !slices.Contains(found.Leaving, label) {
				found.Leaving = append(found.Leaving, label)
			}
			if third == "" || member.GetVoter() {
				third = label
			}
		}
	}
	if found.NeedsDrained {
		found.Leaving = slices.DeleteFunc(found.Leaving, func(label string) bool { return label == third })
	}
	return found
}

// Staying returns the members that do not leave.
func (m Machines) Staying(members []*pb.MetaMember) []*pb.MetaMember {
	return slices.DeleteFunc(slices.Clone(members), func(member *pb.MetaMember) bool { return slices.Contains(m.Leaving, member.GetMachine()) })
}
