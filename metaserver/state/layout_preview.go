package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LayoutPlan is what a change of layout would do. It fills all of pb.LayoutPlanAnswer
// except those risks that also depend on what the leader observes of the nodes.
type LayoutPlan struct {
	*pb.LayoutPlanAnswer
	// Restored is set if the change cancels a node drain, and reuses the partition table from before that drain.
	Restored bool
	// Before and After differ if the change alters an automatic replication factor or quorum.
	Before, After *pb.RedundancySettings
	space         *plannedSpace
}

// Gains reports whether a node gets a larger share of some copies or stripes.
func (p *LayoutPlan) Gains(node uint32) bool {
	return node > 0 && int(node) <= len(p.space.gains) && p.space.gains[node-1]
}

// PlanLayout previews the effect of applying these node changes now. The result includes the values that the command
// ChangeLayout needs. The amount of data to move is an estimate, which assumes that all slots of a partition table hold
// the same amount.
func PlanLayout(r Reader, changes []*pb.NodeChange) (*LayoutPlan, error) {
	if err := validateNodeChanges(changes); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	p, err := ReadPlacing(r)
	if err != nil {
		return nil, err
	}
	c, err := planLayoutChange(r, cluster, p.Nodes, p.Layout, changes, nil)
	if err != nil {
		return nil, err
	}
	codes, err := currentCodes(r, cluster)
	if err != nil {
		return nil, err
	}
	space := planSpace(p, c, estimateLoads(cluster, codes))
	digest := digestOf(c.newLayoutRow())
	before := clusterTable(p.Layout)
	moved, fromBasis := c.countMoved(p, tableLoad{}), c.input
	if c.basis != p.Layout {
		fromBasis = rebaseInput(c.input, c.basis)
	}
	answer := &pb.LayoutPlanAnswer{
		LayoutVersion: cluster.LayoutVersion, Algorithm: layoutAlgorithm(cluster), TableDigest: digest[:], Changes: knownChangeFields(changes),
		MovedPlaces: uint32(moved), LeastPlaces: uint32(min(moved, placement.LeastMoves(fromBasis))),
		MovedBlocks: space.movedBlocks, MovedBytes: space.movedBytes,
		Redundancy: c.settings.Redundancy, Zones: uint32(countDistinct(placeableZones(c.sites))),
	}
	if c.zoneLoss != "" {
		answer.Risks = []string{c.zoneLoss}
	}
	if wanted := c.input.Redundancy; int(answer.Zones) >= wanted && countMostInZone(c.table, wanted, c.sites) > 1 {
		answer.Risks = append(answer.Risks,
			"some zones are too small for a copy of each block, so others hold more than one; all blocks survive the loss of one zone")
	}
	// Warn about a loss of usable capacity, unless the operator drains a node or sets a weight, and so expects it.
	if !slices.ContainsFunc(changes, func(c *pb.NodeChange) bool { return c.Kind == pb.NodeChange_DRAIN || c.Kind == pb.NodeChange_WEIGHT }) {
		answer.SpaceRisks = space.shrinks
	}
	answer.Shares = layoutShares(p, c, before, space.bytes)
	return &LayoutPlan{answer, c.restored, RedundancySettings(cluster.Settings), RedundancySettings(c.settings), space}, nil
}

// layoutShares lists the members that hold blocks before or after the change.
func layoutShares(p *Placing, c *plannedChange, before placement.Table, bytes []uint64) (shares []*pb.LayoutShare) {
	was, becomes := countPlaces(before, int(p.Redundancy), len(p.Nodes)), countPlaces(c.table, c.input.Redundancy, len(p.Nodes))
	for i, n := range p.Nodes {
		if !IsMember(n) || n.Copies == 0 && was[i] == 0 && becomes[i] == 0 && bytes[i] == 0 {
			continue
		}
		shares = append(shares, &pb.LayoutShare{
			Node: uint32(i + 1), Zone: c.sites[i].zone, CapacityBytes: c.sites[i].capacity, PlacesBefore: was[i], PlacesAfter: becomes[i],
			BytesBefore: n.CopiesStoredBytes, BytesAfter: bytes[i],
		})
	}
	return shares
}

// countPlaces returns for each node, by number, how many partitions have it as a target. nodes is the number of nodes.
// Spares do not count.
func countPlaces(t placement.Table, redundancy, nodes int) []uint32 {
	counts := make([]uint32, nodes)
	for at, node := range t.Places {
		if at%t.Width < redundancy && node > 0 && int(node) <= nodes {
			counts[node-1]++
		}
	}
	return counts
}
