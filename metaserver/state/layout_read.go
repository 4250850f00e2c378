package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Layout answers with the partition tables, the nodes, and the cluster's redundancy and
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
		Version: VersionToPB(PresentVersion(cluster)),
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
		Node: id, Address: n.Address, Zone: n.Zone, State: n.State, Incarnation: n.Incarnation,
		Suspect: n.InventoryDue != nil,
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
