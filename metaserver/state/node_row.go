package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// IsMember reports whether the node is a member of the cluster: the log has admitted it and
// not removed it. A nil node is not a member.
func IsMember(n *record.Node) bool {
	return n != nil && n.State != pb.NodeState_NODE_STATE_REMOVED
}

// node returns the node with this number, or nil if the number was never given out.
func (a *applier) node(id uint32) *record.Node {
	if id == 0 || uint64(id) > uint64(len(a.m.nodes)) {
		return nil
	}
	return a.m.nodes[id-1]
}

// markNodeDirty schedules the node's row to be written at the end of the current log entry.
func (a *applier) markNodeDirty(id uint32) {
	if slices.Contains(a.dirty, int(id-1)) {
		return
	}
	a.dirty = append(a.dirty, int(id-1))
}

// isMember reports whether a command may accept a node's write acknowledgements and count its copies.
func (a *applier) isMember(id uint32) bool {
	n := a.node(id)
	switch {
	case n == nil || !a.m.enforces(Membership):
		return n != nil
	case !a.m.enforces(RemoveAtOnce):
		return IsMember(n) || !n.Cleaned
	}
	return IsMember(n)
}

// isTrusted reports whether a copy of version v counts toward a write quorum: its node is a member, and the copy is not
// waiting for a check of the node's file list (inventory).
func (a *applier) isTrusted(id uint32, v protocol.Version) bool {
	return a.isMember(id) && !(v.Less(VersionFromPB(a.node(id).InventoryDue)) && a.m.enforces(SuspectUntrusted))
}

// isSuspect reports whether a copy of version v on a node cannot be relied on: a check of the node's file list
// (inventory) is outstanding, and the copy predates the request for it (reclamation.md, Suspect). The cluster's row
// lists these nodes, and also removed nodes that block records still mention, so no node row has to be read.
func isSuspect(c *record.Cluster, id uint32, v protocol.Version) bool {
	for _, s := range c.Suspects {
		if s.Node == id {
			return v.Less(VersionFromPB(s.Below))
		}
	}
	return false
}

// suspects computes the list Cluster.Suspects: the nodes whose recorded copies cannot be relied on, because their files
// await a check or the node was removed.
func suspects(nodes []*record.Node) []*record.Suspect {
	var out []*record.Suspect
	for i, n := range nodes {
		below := VersionFromPB(n.InventoryDue)
		if !IsMember(n) && !n.Cleaned {
			below = highestVersion
		}
		if !below.IsZero() {
			out = append(out, &record.Suspect{Node: uint32(i + 1), Below: VersionToPB(below)})
		}
	}
	return out
}

// highestVersion is above every version that can be given out.
var highestVersion = protocol.Version{Generation: 1<<32 - 1, Counter: 1<<64 - 1}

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
