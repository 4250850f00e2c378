// Package recovery collects the facts that package verdict needs to give up disks and machines, and explains its
// refusals. It reads the disks of one machine, and asks the cluster. It starts no server, and removes none.
//
// [PlanStart] does that for `ashlar server --lost`, before any role runs. [Site.FindSource] and [Site.CheckNewGroup] do
// it for a command to a running server that has lost its quorum. With a leader, package giveup serves such a command.
//
// Invariants, by name:
//   - A refusal changes nothing: all facts are read before the first change to a disk or to the cluster.
//   - Counted where it is kept: the cost comes from the leader, or else from the metadata that a new group would keep.
package recovery

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/repair"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Site is the machine that gives something up.
type Site struct {
	Disks   *disks.Set
	Witness *readonly.Witness
	// Address returns where other machines reach one of this machine's ports (package ports).
	Address func(port int) string
	// Rejoined is the version that a leader had when this process first heard from one; nil before that.
	Rejoined *protocol.Version
}

// IsNodeOf reports whether n is the node of a disk. The recorded number alone is not proof: after a restore from a
// backup, it may belong to another machine's node.
func (s Site) IsNodeOf(e disks.Entry, n *pb.BlockNode) bool {
	if n.GetNode() != e.Node {
		return false
	}
	return topology.MachineOf(n) == s.Disks.Record().Name || s.hasAddressOf(e, n)
}

func (s Site) hasAddressOf(e disks.Entry, n *pb.BlockNode) bool {
	return n.GetAddress() == s.Address(ports.Block(e.Slot))
}

// ListNodes returns the nodes of these disks that the cluster still has.
func (s Site) ListNodes(status *pb.ClusterStatus, entries ...disks.Entry) (nodes []uint32) {
	for _, e := range entries {
		if slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return s.IsNodeOf(e, n) }) {
			nodes = append(nodes, e.Node)
		}
	}
	return nodes
}

// ListLostNodes returns the nodes that q would remove, with those of the disks that were given up before.
func (s Site) ListLostNodes(status *pb.ClusterStatus, q verdict.Request) []uint32 {
	nodes := s.ListNodes(status, slices.Concat(s.Disks.Record().Lost, s.listNamed(q))...)
	for _, n := range status.GetNodes() {
		if slices.Contains(q.Machines, topology.MachineOf(n)) && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			nodes = append(nodes, n.GetNode())
		}
	}
	return nodes
}

// listNamed returns the disks in q that are not given up yet.
func (s Site) listNamed(q verdict.Request) []disks.Entry {
	return slices.DeleteFunc(s.Disks.Record().Disks, func(e disks.Entry) bool { return !slices.Contains(q.Disks, e.ID) })
}

// FindLiveNode returns one of these nodes that responds to the leader; nil if none does. An address of this machine
// does not count: the leader may not have noticed yet that its blockserver is gone.
func (s Site) FindLiveNode(status *pb.ClusterStatus, nodes []uint32) *pb.BlockNode {
	r := s.Disks.Record()
	for _, n := range status.GetNodes() {
		isHere := slices.ContainsFunc(slices.Concat(r.Disks, r.Lost), func(e disks.Entry) bool { return s.hasAddressOf(e, n) })
		responds := n.GetState() != pb.NodeState_NODE_STATE_REMOVED && n.GetReachable() && n.GetAnswered()
		if slices.Contains(nodes, n.GetNode()) && responds && !isHere {
			return n
		}
	}
	return nil
}

// describeDisks returns the disks as facts. read describes the metaserver of a disk in use; nil means that it has failed.
func (s Site) describeDisks(read func(*disks.Disk) *verdict.Metaserver) (all []verdict.Disk) {
	r := s.Disks.Record()
	for _, e := range r.Disks {
		described := repair.DescribeDisk(e, verdict.Failed)
		if d := s.Disks.Find(e.ID); d != nil {
			if m := read(d); m != nil {
				described.State, described.Meta = verdict.Works, m
			}
		}
		all = append(all, described)
	}
	for _, e := range r.Lost {
		all = append(all, repair.DescribeDisk(e, verdict.GivenUp))
	}
	return all
}

// readMetaserver reads the folder of a stopped metaserver. Only withLog does it find out where the log ends.
func (s Site) readMetaserver(d *disks.Disk, withLog bool) *verdict.Metaserver {
	m := &verdict.Metaserver{ID: s.Disks.Entry(d).Meta.ID, State: verdict.Unread}
	if !d.HasMetaFolder() {
		return m
	}
	folder := s.Disks.MetaFolderOf(d)
	group, err := folder.ReadGroup()
	if err != nil {
		return m // the start of the metaserver says why
	}
	if withLog {
		// After an error the position stays unknown, which permits less.
		if found, err := folder.Examine(s.Disks.Record().Cluster, false); err == nil {
			m = repair.DescribeMetaserver(found)
			m.IsBehindWitness = !m.Version.IsZero() && s.Witness.IsAheadOf(readonly.Position{Generation: m.Version.Generation, Index: m.Index})
		}
	}
	m.ID, m.Voters = group.Self, disks.ListVoters(group.Members)
	switch {
	case d.FindTableDamage() != nil:
		m.State = verdict.DamagedTable
	case m.State == verdict.Unread, m.State == verdict.Damaged:
		m.State = verdict.Intact // its log opens, and a new group needs no more than that and the table
	}
	return m
}
