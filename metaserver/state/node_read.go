package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// NodeInfos describes the nodes by number, with everything that the log knows of them.
// removed includes removed nodes. What the leader observes of the nodes is not part of the
// state.
func NodeInfos(r Reader, removed bool) ([]*pb.NodeInfo, error) {
	p, err := ReadPlacing(r)
	if err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	places := countPlaces(clusterTable(p.Layout), int(p.Redundancy), len(p.Nodes))
	var out []*pb.NodeInfo
	for i, n := range p.Nodes {
		if removed || IsMember(n) {
			info := nodeInfo(uint32(i+1), n, places[i])
			info.CriticalBlocks += CriticalStripes(cluster, n)
			out = append(out, info)
		}
	}
	return out, nil
}

func nodeInfo(id uint32, n *record.Node, places uint32) *pb.NodeInfo {
	info := &pb.NodeInfo{
		Node: blockNode(id, n), Identity: n.Identity, Weight: n.Weight, Away: n.Away, Copies: n.Copies, CopiesStoredBytes: n.CopiesStoredBytes,
		OwedDeletes: n.OwedDeletes, CriticalBlocks: n.CriticalBlocks, Places: places, StateSinceUnixMs: n.StateSinceUnixMs,
	}
	if n.State == pb.NodeState_NODE_STATE_DRAINING {
		info.LeftBlocks, info.LeftBytes = n.Copies, n.CopiesStoredBytes
	}
	return info
}
