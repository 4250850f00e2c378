// Package topology says on which machine a node runs, and in which zone a machine is. A zone is a failure domain, such
// as a site or a rack, and may have several machines.
//
// The leader, the machines and the commands share it, so that they agree on what belongs together.
package topology

import (
	"cmp"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Node is the row of a node, or its description in a response.
type Node interface {
	GetMachine() string
	GetZone() string
	GetState() pb.NodeState
}

// MachineOf returns the name of a node's machine. A node that has registered none is known by its zone: that is how
// `ashlar server` named its machine in the rows of old releases, and how operators name a group of separate blockservers.
func MachineOf(n Node) string { return cmp.Or(n.GetMachine(), n.GetZone()) }

// ZoneOf returns the zone of a machine of `ashlar server`, or "" if it has no node that keeps blocks.
func ZoneOf[N Node](machine string, nodes []N) string {
	for _, n := range nodes {
		hasLeft := n.GetState() == pb.NodeState_NODE_STATE_DRAINED || n.GetState() == pb.NodeState_NODE_STATE_REMOVED
		if !hasLeft && MachineOf(n) == machine {
			return n.GetZone()
		}
	}
	return ""
}
