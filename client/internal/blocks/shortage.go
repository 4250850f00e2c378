package blocks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamed bounds how many nodes an error message lists for each cause of failure.
const maxNamed = 5

// trouble is the reason why a node has not stored a block. The most informative reason comes first.
type trouble int

const (
	isFull trouble = iota
	collectsGarbage
	hasBrokenDisk
	isDown
	isDrained
	isInMaintenance
	isSilent
	refuses
	troubles
)

// troubleTexts has the message for each reason, in singular and plural. Those marked lasting need an operator.
var troubleTexts = [troubles]struct {
	one, several, next string
	lasting            bool
}{
	isFull:          {"is full", "are full", "add a disk, or delete objects and run `ashlar gc run`; `ashlar status` shows the free space", true},
	collectsGarbage: {"is full until garbage is deleted", "are full until garbage is deleted", "try again; if this lasts, add a disk, and see `ashlar gc status`", false},
	hasBrokenDisk:   {"has a failed disk", "have failed disks", "replace the disk; `ashlar disk list` shows which", true},
	isDown:          {"is down", "are down", "start the nodes that are down, or replace their disks; `ashlar doctor` says what helps", true},
	isDrained:       {"is drained and does not respond", "are drained and do not respond", "add a blockserver or a disk, or start the drained one again", true},
	isInMaintenance: {"is in maintenance", "are in maintenance", "start it again, and end the maintenance with `ashlar node maintenance N --end`", false},
	isSilent:        {"does not respond", "do not respond", "start the servers that do not respond; `ashlar doctor` names them", false},
	refuses:         {"refuses the block", "refuse the block", "try again; if this lasts, the log of that blockserver says why", false},
}

// shortage says why a block has no quorum.
type shortage struct {
	layout *layout
	quorum int
	// registered lists the nodes of the cluster, and troubled those that have not stored the block.
	registered []protocol.NodeID
	troubled   [troubles][]protocol.NodeID
	// settled is set once the cluster has finished starting up (see pb.Layout).
	settled bool
}

// findShortage classifies the nodes by their last responses. A node that was not asked counts as failed only if it is
// down.
func (d *delivery) findShortage() shortage {
	l := d.layout
	s := shortage{layout: l, quorum: d.need.withDefaults(l).Quorum, settled: l.response.GetSettled()}
	for _, node := range l.response.GetNodes() {
		if node.GetState() == pb.NodeState_NODE_STATE_REMOVED {
			continue
		}
		n := protocol.NodeID(node.GetNode())
		s.registered = append(s.registered, n)
		acked := slices.ContainsFunc(d.claims, func(c protocol.Claim) bool { return c.Node == n })
		if err := d.failures[n]; !acked && (err != nil || node.GetState() == pb.NodeState_NODE_STATE_DOWN) {
			t := troubleOf(node.GetState(), err)
			if t == isFull && l.response.GetCollectsGarbage() && !d.need.isBackup {
				t = collectsGarbage
			}
			s.troubled[t] = append(s.troubled[t], n)
		}
	}
	return s
}

// troubleOf classifies a node by its state and its last response, which is nil if it was not asked.
func troubleOf(state pb.NodeState, err error) trouble {
	switch protocol.KindOf(err) {
	case protocol.Full:
		return isFull
	case protocol.Disk:
		return hasBrokenDisk
	case 0, protocol.Unavailable, protocol.UnknownOutcome, protocol.NotRegistered, protocol.Canceled:
	default:
		return refuses
	}
	switch state {
	case pb.NodeState_NODE_STATE_DOWN:
		return isDown
	case pb.NodeState_NODE_STATE_DRAINED:
		return isDrained
	case pb.NodeState_NODE_STATE_MAINTENANCE:
		return isInMaintenance
	}
	return isSilent
}

// isHopeless reports whether there would be no quorum even if every node came back at once. Then Store does not wait.
// While a cluster starts, more nodes may register, and a cluster without any node is always starting.
func (s *shortage) isHopeless() bool {
	return s.lacksQuorumWithout(s.troubled[isFull])
}

// isLasting reports whether there is no quorum without the nodes that have persistent failures.
func (s *shortage) isLasting() bool {
	var lasting []protocol.NodeID
	for t, nodes := range s.troubled {
		if troubleTexts[t].lasting {
			lasting = append(lasting, nodes...)
		}
	}
	return s.lacksQuorumWithout(lasting)
}

func (s *shortage) lacksQuorumWithout(nodes []protocol.NodeID) bool {
	left := slices.DeleteFunc(slices.Clone(s.registered), func(n protocol.NodeID) bool { return slices.Contains(nodes, n) })
	return s.settled && len(s.registered) > 0 && !s.layout.isQuorum(left, s.quorum)
}

// explain describes why there is no quorum.
func (s *shortage) explain() *protocol.Obstacle {
	o := &protocol.Obstacle{Why: "a write needs " + countNodes(s.quorum), Lasting: s.isLasting()}
	switch registered := len(s.registered); {
	case registered == 0:
		o.Why += ", and none has registered"
		o.Next = "start blockservers, or wait until they have registered; `ashlar status` shows them"
	case registered < s.quorum:
		o.Why += fmt.Sprintf(" (the write quorum), and the cluster has only %d", registered)
		o.Next = fmt.Sprintf("add blockservers or disks, or lower the replication factor: `ashlar cluster set --copies %[1]d --quorum %[1]d`", registered)
	default:
		o.Why += fmt.Sprintf(" of the cluster's %d", registered)
	}
	if zones := s.layout.quorumZones(s.quorum); zones > 1 {
		o.Why += fmt.Sprintf(", in %d different zones (machines)", zones)
	}
	for t, nodes := range s.troubled {
		if len(nodes) == 0 {
			continue
		}
		text := troubleTexts[t]
		if len(nodes) == 1 {
			o.Why += fmt.Sprintf("; blockserver %d %s", nodes[0], text.one)
		} else {
			o.Why += fmt.Sprintf("; blockservers %s %s", listNodes(nodes), text.several)
		}
		if o.Next == "" {
			o.Next = text.next
		}
	}
	if o.Next == "" {
		o.Next = "`ashlar doctor` says what is wrong"
	}
	return o
}

func countNodes(n int) string {
	if n == 1 {
		return "1 blockserver"
	}
	return fmt.Sprintf("%d blockservers", n)
}

func listNodes(nodes []protocol.NodeID) string {
	var numbers []string
	for _, n := range nodes[:min(len(nodes), maxNamed)] {
		numbers = append(numbers, fmt.Sprintf("%d", n))
	}
	text := strings.Join(numbers, ", ")
	if more := len(nodes) - len(numbers); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
