package state

import (
	"encoding/binary"
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Layout returns the partition tables, the nodes, and the cluster's replication factor and
// quorum.
func Layout(r Reader) (*pb.Layout, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	row, err := LayoutRow(r)
	if err != nil {
		return nil, err
	}
	nodes, err := readNodes(r)
	if err != nil {
		return nil, err
	}
	return &pb.Layout{
		LayoutVersion: row.LayoutVersion, Width: row.Width, Table: clusterTable(row).Places, Own: ownTableInfos(row), Nodes: memberInfos(nodes),
		Redundancy: cluster.Settings.GetRedundancy(), Quorum: cluster.Settings.GetQuorum(), QuorumZones: cluster.Settings.GetQuorumZones(),
		Version: VersionToPB(PresentVersion(cluster)), Mirror: mirrorStatus(cluster, nodes).GetState(),
	}, nil
}

// memberInfos describes all nodes except removed ones.
func memberInfos(nodes []*record.Node) []*pb.BlockNode {
	var out []*pb.BlockNode
	for i, n := range nodes {
		if IsMember(n) {
			out = append(out, blockNode(uint32(i+1), n))
		}
	}
	return out
}

func blockNode(id uint32, n *record.Node) *pb.BlockNode {
	node := &pb.BlockNode{
		Node: id, Address: n.Address, Zone: n.Zone, Machine: n.Machine, State: n.State, Incarnation: n.Incarnation,
		Suspect: n.InventoryDue != nil, Encryption: folderEncryption(n.Encryption, ""), Disks: uint32(len(n.Disks)),
	}
	if n.ZoneRefused {
		node.RefusedZone = new(n.RegisteredZone)
	}
	for _, d := range n.Disks {
		node.CapacityBytes += d.CapacityBytes
		node.UsedBytes += d.UsedBytes
	}
	return node
}

// LayoutHistory lists the known layouts, newest first. The current one is "current". Blocks
// may still be placed by a layout that is "moving", but not by one that is "retired".
func LayoutHistory(r Reader) (*pb.LayoutHistoryAnswer, error) {
	present, err := LayoutRow(r)
	if err != nil {
		return nil, err
	}
	out := &pb.LayoutHistoryAnswer{Layouts: []*pb.LayoutEvent{layoutEvent(present, "current")}}
	filed, err := keptLayouts(r)
	for i := len(filed) - 1; i >= 0 && err == nil; i-- {
		row := &record.Layout{}
		if _, err = load(r, keyKeptLayout(filed[i]), row); err != nil {
			break
		}
		state := "moving"
		if row.Retired != nil {
			state = "retired"
		}
		out.Layouts = append(out.Layouts, layoutEvent(row, state))
	}
	return out, err
}

func layoutEvent(l *record.Layout, state string) *pb.LayoutEvent {
	reason := l.Reason
	switch l.Cause {
	case LayoutJoined:
		reason = "the cluster was made"
		if l.Node > 0 {
			reason = fmt.Sprintf("node %d came to a cluster without blocks", l.Node)
		}
	case LayoutRemoved:
		reason = fmt.Sprintf("node %d was removed", l.Node)
	case LayoutRedundancy:
		reason = "the redundancy changed"
	case LayoutZone:
		reason = fmt.Sprintf("node %d came to another zone", l.Node)
	}
	return &pb.LayoutEvent{
		LayoutVersion: l.LayoutVersion, AppliedUnixMs: l.AppliedUnixMs, Reason: reason, Changes: l.Changes, State: state,
		Applied: l.Applied, Retired: l.Retired,
	}
}

// RunningSweep returns the running rebalancing scan (sweep) and its number, or nil if none runs.
func RunningSweep(r Reader) (number uint64, s *record.Sweep, err error) {
	cluster, err := ClusterRow(r)
	if err != nil || cluster.LastSweep == 0 {
		return 0, nil, err
	}
	s, err = readSweep(r, cluster.LastSweep)
	if err != nil || s.GetState() != record.Sweep_RUNNING {
		return 0, nil, err
	}
	return cluster.LastSweep, s, nil
}

// NumberedSweep is a rebalancing scan (sweep) with its number.
type NumberedSweep struct {
	Number uint64
	*record.Sweep
}

// Sweeps lists the known rebalancing scans (sweeps), newest first. At most one of them runs.
func Sweeps(r Reader) (out []NumberedSweep, err error) {
	err = scanRows(r, []byte{tableSweeps}, func(key []byte, s *record.Sweep) bool {
		out = append([]NumberedSweep{{binary.BigEndian.Uint64(key[1:]), s}}, out...)
		return true
	})
	return out, err
}
