package encryptcluster

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/pb"
)

// FindUnfinishedMove returns a machine with encrypted disks that lacks a metaserver, or whose new one has not caught up
// or become a voter; "" if there is none. Until the move finishes, no other metaserver moves and no unencrypted disk is
// released. status must come from the leader.
func FindUnfinishedMove(status *pb.ClusterStatus) string {
	members := status.GetMembers()
	machines, unlabeled := listMachines(members)
	// disks counts each machine's working encrypted disks. A node that the leader has not heard from may belong to an
	// `ashlar server`.
	disks := map[string]int{}
	for _, n := range status.GetNodes() {
		e, working := n.GetEncryption(), 0
		if n.GetReachable() {
			working = 1
		}
		mayBeOfMachine := e.GetState() == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED && !n.GetAnswered() && len(machines) > 0
		if n.GetState() != removed && topology.MachineOf(n) != "" && (e.GetOfMachine() || mayBeOfMachine) {
			disks[findMachineOf(n, members, machines)] += working
		}
	}
	for _, machine := range slices.Sorted(maps.Keys(disks)) {
		wanted := metaserver.WantedInZones(members, status.GetNodes(), machine)
		needsVote := wanted > 1 || len(machines)+unlabeled >= safeVoters
		places, ready := max(disks[machine], 1), 0
		for _, m := range members {
			if m.GetMachine() != machine {
				continue
			}
			if m.GetEncryption() == nil {
				places++
			}
			// An encrypted metaserver reports the cluster's recovery key only once it has caught up with the Raft log,
			// so a matching key shows that it has.
			hasCaughtUp := m.GetEncryption().GetState() != pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED ||
				m.GetEncryption().GetRecoveryKey() == status.GetRecoveryKey()
			if !m.GetSilent() && hasCaughtUp && (m.GetVoter() || !needsVote) {
				ready++
			}
		}
		if ready < min(wanted, places) {
			return machine
		}
	}
	return ""
}

// isDown reports whether no node of a machine is reachable.
func (v view) isDown(machine string) bool {
	machines, _ := listMachines(v.members)
	return !slices.ContainsFunc(v.nodes, func(n *pb.NodeInfo) bool {
		return !isIn(n, removed) && n.GetNode().GetReachable() && findMachineOf(n.GetNode(), v.members, machines) == machine
	})
}

// listMachines returns the machines that have metaservers, and counts the standalone metaservers.
func listMachines(members []*pb.MetaMember) (machines map[string]bool, unlabeled int) {
	machines = map[string]bool{}
	for _, m := range members {
		if m.GetMachine() == "" {
			unlabeled++
		} else {
			machines[m.GetMachine()] = true
		}
	}
	return machines, unlabeled
}

// findMachineOf returns the name of a node's machine. If it has registered none, that is its zone, unless an operator has
// given it another one.
func findMachineOf(n *pb.BlockNode, members []*pb.MetaMember, machines map[string]bool) string {
	sharesHost := hostport.IsLoopback(n.GetAddress()) && len(machines) > 1
	if n.GetMachine() != "" || machines[n.GetZone()] || sharesHost {
		return topology.MachineOf(n)
	}
	for _, m := range members {
		if m.GetMachine() != "" && hostport.Host(m.GetClientAddress()) == hostport.Host(n.GetAddress()) {
			return m.GetMachine()
		}
	}
	return topology.MachineOf(n)
}
