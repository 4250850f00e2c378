// Package encryptcluster turns a running cluster into an encrypted one, for `ashlar cluster encrypt`.
//
// No folder is encrypted in place, because plaintext would stay in its free space. The operator adds encrypted folders.
// [Run] drains one unencrypted (plain) node for each of them, removes it, removes the unencrypted metaservers, and then
// requires encryption. `ashlar server` moves its metaservers itself, when their disks are drained (package machine).
//
// Invariants, by name:
//   - Stateless: each step follows from the state of the cluster, so a run can be killed and repeated.
//   - One for one: each drained unencrypted node needs its own encrypted replacement node on the same machine. For
//     separate blockservers, a zone counts as a machine.
//   - One machine at a time: they are converted in sequence, so at most one machine is moving its metaserver to an
//     encrypted disk.
//   - Successor first: no node is removed, and no disk is reported as safe to erase, while a machine still lacks its
//     replacement, encrypted metaserver.
//   - The state machine decides: a run succeeds only when the cluster requires encryption, and that setting is refused
//     while any member is unencrypted.
package encryptcluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// layoutReason is the reason recorded with the layout changes of a conversion to encryption. Those changes later show
// which unencrypted nodes have been replaced.
const layoutReason = "conversion to encryption"

// keptLayouts is how many superseded data layouts a cluster keeps in its history. A cluster that stores no blocks keeps
// none.
const keptLayouts = 16

// safeVoters is the least number of voters that survives the loss of one.
const safeVoters = 3

// view is the cluster as its leader sees it.
type view struct {
	members []*pb.MetaMember
	// nodes includes removed nodes. layouts is the history of data layouts, newest first.
	nodes   []*pb.NodeInfo
	layouts []*pb.LayoutEvent
	// moving names the machine whose metaserver is still moving to an encrypted disk, or is "" (see
	// FindUnfinishedMove).
	moving string
}

// step is the next action in converting the cluster to encryption. The zero step means that all servers are encrypted.
type step struct {
	changes      []*pb.NodeChange
	removeNode   uint32
	removeMember string
	// waits describes the cluster activity that the conversion is waiting for. needs describes an action that the
	// operator must take.
	waits, needs string
	// mayPass means that the problem described in the field needs may resolve by itself, as when a machine restarts.
	mayPass bool
}

func isPlain(n *pb.NodeInfo) bool { return n.GetNode().GetEncryption() == nil }

func isIn(n *pb.NodeInfo, states ...pb.NodeState) bool {
	return slices.Contains(states, n.GetNode().GetState())
}

const (
	joining, up       = pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_UP
	draining, drained = pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED
	removed           = pb.NodeState_NODE_STATE_REMOVED
)

func (v view) find(is func(*pb.NodeInfo) bool) (found []*pb.NodeInfo) {
	return slices.DeleteFunc(slices.Clone(v.nodes), func(n *pb.NodeInfo) bool { return !is(n) })
}

// findTakers returns the encrypted nodes of a machine that can take copies.
func (v view) findTakers(machine string) []*pb.NodeInfo {
	return v.find(func(n *pb.NodeInfo) bool {
		return !isPlain(n) && isIn(n, joining, up) && topology.MachineOf(n.GetNode()) == machine && n.GetNode().GetReachable()
	})
}

// findReplaced returns the unencrypted nodes that a conversion has drained.
func (v view) findReplaced() []*pb.NodeInfo {
	return v.find(func(n *pb.NodeInfo) bool {
		return isPlain(n) && isIn(n, draining, drained, removed) && slices.ContainsFunc(v.layouts, func(l *pb.LayoutEvent) bool {
			return l.GetReason() == layoutReason &&
				slices.ContainsFunc(l.GetChanges(), func(c *pb.NodeChange) bool { return c.GetNode() == n.GetNode().GetNode() })
		})
	})
}

// countSpares returns how many unencrypted nodes of a machine can be drained now.
func (v view) countSpares(machine string) int {
	replaced := v.findReplaced()
	if n := len(v.layouts); (n == 1 || n > keptLayouts) && v.layouts[n-1].GetLayoutVersion() > 1 {
		// The layout history is incomplete, so assume that every draining or removed unencrypted node has used up an
		// encrypted replacement.
		replaced = v.find(func(n *pb.NodeInfo) bool { return isPlain(n) && isIn(n, draining, drained, removed) })
	}
	replaced = slices.DeleteFunc(replaced, func(n *pb.NodeInfo) bool { return topology.MachineOf(n.GetNode()) != machine })
	return max(len(v.findTakers(machine))-len(replaced), 0)
}

// findMovingMember returns an unencrypted metaserver that `ashlar server` may still move off the disk of n; nil if
// there is none.
func (v view) findMovingMember(n *pb.BlockNode) *pb.MetaMember {
	for _, m := range v.members {
		isBeside := m.GetMachine() == topology.MachineOf(n) ||
			hostport.Host(m.GetClientAddress()) == hostport.Host(n.GetAddress()) && !hostport.IsLoopback(n.GetAddress())
		if m.GetEncryption() == nil && m.GetMachine() != "" && isBeside {
			return m
		}
	}
	return nil
}

func (v view) next() step {
	plain := v.find(func(n *pb.NodeInfo) bool { return isPlain(n) && !isIn(n, removed) })
	// A node that joined before feature level 4 looks unencrypted until it has responded to the current leader, so wait
	// for that response.
	for _, info := range plain {
		if n := info.GetNode(); n.GetReachable() && !n.GetAnswered() {
			return step{waits: fmt.Sprintf("the leader has not heard from node %d yet", n.GetNode())}
		}
	}
	if v.moving != "" && v.isDown(v.moving) {
		return step{mayPass: true, needs: fmt.Sprintf("the machine %s does not respond. Start it; if it is lost, remove its nodes with `ashlar node remove N`, "+
			"and its metaservers with `ashlar member remove ADDRESS`", protocol.Quote(v.moving))}
	}
	if v.moving != "" {
		return step{
			waits: fmt.Sprintf("waiting until the metaservers of the machine %s run and have caught up; if that takes long, see `ashlar member list` and the machine's log",
				protocol.Quote(v.moving)),
		}
	}
	if s, found := v.finishDrains(plain); found {
		return s
	}
	for _, n := range plain {
		if changes := v.planMachine(topology.MachineOf(n.GetNode()), plain); len(changes) > 0 {
			return step{changes: changes}
		}
	}
	s := v.replaceMember()
	if len(plain) > 0 && s.removeMember == "" {
		return step{needs: describeMissingDisks(plain)}
	}
	return s
}

// finishDrains returns the step for the unencrypted nodes that are leaving, if there are any.
func (v view) finishDrains(plain []*pb.NodeInfo) (s step, found bool) {
	var waits []string
	for _, info := range plain {
		switch n := info.GetNode(); {
		case isIn(info, draining):
			line := fmt.Sprintf("node %d has %s left (%s)", n.GetNode(), text.Count(info.GetCopies(), "copy"), text.Size(info.GetCopiesStoredBytes()))
			if info.GetWaitsFor() != "" {
				line += ", and waits for: " + info.GetWaitsFor()
			}
			waits = append(waits, line)
		case !isIn(info, drained):
		case v.findMovingMember(n) == nil:
			return step{removeNode: n.GetNode()}, true
		case len(v.findTakers(topology.MachineOf(n))) == 0:
			return step{needs: describeMissingSuccessor(v.findMovingMember(n))}, true
		default:
			waits = append(waits, fmt.Sprintf("node %d is drained; its machine releases it when all metaservers respond, and none is left on that disk", n.GetNode()))
		}
	}
	return step{waits: strings.Join(waits, "; ")}, len(waits) > 0
}

// planMachine replaces the unencrypted nodes of a machine with encrypted ones in one layout change, so that blocks move only
// once.
func (v view) planMachine(machine string, plain []*pb.NodeInfo) (changes []*pb.NodeChange) {
	for spares := min(v.countSpares(machine), state.MaxLayoutChanges/2); len(plain) > 0 && len(changes) < spares; plain = plain[1:] {
		if n := plain[0].GetNode(); topology.MachineOf(n) == machine && !isIn(plain[0], joining) {
			changes = append(changes, &pb.NodeChange{Node: n.GetNode(), Kind: pb.NodeChange_DRAIN})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	for _, n := range v.findTakers(machine) {
		if isIn(n, joining) {
			changes = append(changes, &pb.NodeChange{Node: n.GetNode().GetNode(), Kind: pb.NodeChange_ADD})
		}
	}
	return changes[:min(len(changes), state.MaxLayoutChanges)]
}

// replaceMember returns the next action for replacing unencrypted metaservers. A standalone one is removed if the Raft
// group has a voter to spare: 2n voters tolerate no more failures than 2n-1.
func (v view) replaceMember() step {
	voters, encrypted := 0, 0
	for _, m := range v.members {
		if m.GetVoter() {
			voters++
		}
		if m.GetVoter() && m.GetEncryption() != nil && !m.GetSilent() {
			encrypted++
		}
	}
	hasSpare := encrypted > 0 && voters%2 == 0 || encrypted >= safeVoters
	var s step
	for _, m := range v.members {
		switch {
		case m.GetEncryption() != nil:
		case m.GetMachine() == "" && hasSpare:
			return step{removeMember: m.GetId()}
		case m.GetMachine() != "" && len(v.findTakers(m.GetMachine())) > 0:
			s = step{waits: fmt.Sprintf("the machine %s moves its metaserver at %s to an encrypted disk", protocol.Quote(m.GetMachine()), m.GetClientAddress())}
		case s.waits == "" && s.needs == "":
			s.needs = describeMissingSuccessor(m)
		}
	}
	return s
}

func describeMissingSuccessor(m *pb.MetaMember) string {
	if m.GetMachine() != "" {
		return fmt.Sprintf("the metaserver at %s is not encrypted. Restart `ashlar server` on %s with a root key and an empty folder; or stop it, and run `ashlar member remove %[1]s`",
			m.GetClientAddress(), protocol.Quote(m.GetMachine()))
	}
	return fmt.Sprintf("the metaserver at %s is not encrypted. Let another one join, with a root key and an empty folder", m.GetClientAddress())
}

// maxNamed bounds the nodes that a message names.
const maxNamed = 8

func describeMissingDisks(plain []*pb.NodeInfo) string {
	var names []string
	for _, info := range plain[:min(len(plain), maxNamed)] {
		name := fmt.Sprintf("node %d", info.GetNode().GetNode())
		if zone := topology.MachineOf(info.GetNode()); zone != "" {
			name += " in " + protocol.Quote(zone)
		}
		names = append(names, name)
	}
	if more := len(plain) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return fmt.Sprintf("no encrypted disk is ready to replace %s. For each, restart `ashlar server` with a root key and one more empty folder, or start a new blockserver "+
		"with a root key in that zone. To give one up without a replacement, run `ashlar node drain N`", strings.Join(names, ", "))
}
