// Package mirror decides when two machines are a mirror, and what the leader proposes to make them one. It is pure. No
// decision here is needed for safety: the log alone says whether the mirror is in sync (docs/internals/mirror.md).
package mirror

import (
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Describe returns the mirror that the cluster should have, in the state that the log gives it. It returns nil unless one
// machine has the quorum, a second one has a metaserver, and the layout puts each block on both. s must say who votes.
func Describe(s *pb.ClusterStatus) *pb.MirrorStatus {
	first, second := findMachines(s)
	isMigrated := s.GetFeatureLevel() >= featurelevel.Floor
	if second == nil || !isMigrated || s.GetRedundancy() < 2 || !placesOnBoth(s, first, second.GetMachine()) {
		return nil
	}
	m := &pb.MirrorStatus{State: pb.MirrorState_MIRROR_STATE_CATCHING_UP, Machine: second.GetMachine(), Member: second.GetId()}
	for _, n := range s.GetNodes() {
		if n.GetMachine() == m.Machine {
			m.Nodes = append(m.Nodes, n.GetNode())
		}
	}
	logged := s.GetMirror()
	isSame := logged.GetMember() == m.Member && slices.Equal(logged.GetNodes(), m.Nodes)
	if isSame || logged.GetState() == pb.MirrorState_MIRROR_STATE_ALONE {
		m.State, m.UnmirroredBlocks = logged.GetState(), logged.GetUnmirroredBlocks()
	}
	return m
}

// findMachines returns the machine with the most votes, and a member on another one that keeps blocks, or nil. It prefers
// the member that the log names. Only that member may vote too: beside two voters, or until its demotion.
func findMachines(s *pb.ClusterStatus) (first string, second *pb.MetaMember) {
	members, logged := s.GetMembers(), s.GetMirror().GetMember()
	votes, voters := map[string]int{}, 0
	for _, m := range members {
		if !m.GetVoter() {
			continue
		}
		voters++
		votes[m.GetMachine()]++
		if m.GetId() != logged && votes[m.GetMachine()] > votes[first] {
			first = m.GetMachine()
		}
	}
	if first == "" || voters > votes[first]+1 {
		return "", nil
	}
	for _, m := range members {
		keepsBlocks := slices.ContainsFunc(s.GetNodes(), func(n *pb.BlockNode) bool { return isPlaced(n) && n.GetMachine() == m.GetMachine() })
		switch {
		case m.GetMachine() == first:
		case m.GetVoter():
			isOutvoted := votes[first] > 1 || m.GetId() == logged
			if !isOutvoted || !keepsBlocks || m.GetMachine() == "" {
				return "", nil
			}
			return first, m
		case m.GetMachine() == "" || !keepsBlocks:
		case second == nil || m.GetId() == logged:
			second = m
		}
	}
	return first, second
}

// placesOnBoth reports whether these machines have all nodes, and the layout gives each a copy of every block.
func placesOnBoth(s *pb.ClusterStatus, first, second string) bool {
	placed := slices.DeleteFunc(slices.Clone(s.GetNodes()), func(n *pb.BlockNode) bool { return !isPlaced(n) })
	zonesOf := map[string][]string{}
	for _, n := range placed {
		zonesOf[n.GetMachine()] = append(zonesOf[n.GetMachine()], n.GetZone())
	}
	if len(zonesOf) != 2 || zonesOf[first] == nil {
		return false
	}
	sharesZone := slices.ContainsFunc(zonesOf[first], func(zone string) bool { return slices.Contains(zonesOf[second], zone) })
	return !sharesZone || len(placed) <= int(s.GetRedundancy())
}

func isPlaced(n *pb.BlockNode) bool {
	switch n.GetState() {
	case pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
		return true
	}
	return false
}

// Sight is what the leader has seen of the second machine's metaserver.
type Sight struct {
	IsSilent bool
	// IsCaughtUp means that it has all that the leader had applied at the check before.
	IsCaughtUp bool
	// Stored is the last entry of its log.
	Stored uint64
}

// Next returns the next change of the mirror that the log has, or nil. wanted is the result of Describe, and nodes must
// say which of them respond.
func Next(logged *record.Mirror, wanted *pb.MirrorStatus, nodes []*pb.BlockNode, member Sight) *record.ChangeMirror {
	waits := logged.GetWaitsSince() != 0
	isSame := logged.GetMember() == wanted.GetMember() && slices.Equal(logged.GetNodes(), wanted.GetNodes())
	works := !member.IsSilent && takesBlocks(wanted, nodes)
	switch {
	case wanted == nil && logged != nil:
		return &record.ChangeMirror{Step: record.ChangeMirror_END}
	case !works && waits:
		return &record.ChangeMirror{Step: record.ChangeMirror_PAUSE}
	case !works:
	case !waits || !isSame:
		if member.IsCaughtUp {
			return &record.ChangeMirror{Step: record.ChangeMirror_START, Member: wanted.GetMember(), Nodes: wanted.GetNodes()}
		}
	case !logged.GetCounted():
		return &record.ChangeMirror{Step: record.ChangeMirror_COUNT}
	case !logged.GetConfirmed() && member.Stored >= logged.GetWaitsSince():
		return &record.ChangeMirror{Step: record.ChangeMirror_CONFIRM, WaitsSince: logged.GetWaitsSince()}
	}
	return nil
}

// takesBlocks reports whether some node of the second machine is up, and all that are up respond. Writers would wait for
// one that does not.
func takesBlocks(m *pb.MirrorStatus, nodes []*pb.BlockNode) bool {
	up := slices.DeleteFunc(slices.Clone(nodes), func(n *pb.BlockNode) bool {
		return n.GetState() != pb.NodeState_NODE_STATE_UP || !slices.Contains(m.GetNodes(), n.GetNode())
	})
	return len(up) > 0 && !slices.ContainsFunc(up, func(n *pb.BlockNode) bool { return !n.GetReachable() })
}
