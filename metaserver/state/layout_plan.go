package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// plannedChange is the result of planLayoutChange: the changed nodes and the new table.
// PlanLayout shows it to an operator, and changeLayout applies it.
type plannedChange struct {
	sites []site
	// settings are the cluster's settings after the layout change.
	settings *record.Settings
	input    placement.Input
	table    placement.Table
	own      []*record.OwnTable
	// basis is the layout from which the tables were computed (layout_basis.go).
	basis *record.Layout
	// restored is set if the change cancels a node drain, and reuses the partition table from before that drain.
	restored bool
	// zoneLoss describes the zone fault tolerance that the new zones would lose, or is empty (layout_zoneloss.go).
	zoneLoss string
}

// planLayoutChange computes the result of changes. digest is that of the tables which were planned earlier, or nil. The
// best basis depends on how far blocks have moved, so it may have been another one then.
func planLayoutChange(
	r Reader, cluster *record.Cluster, nodes []*record.Node, layout *record.Layout, changes []*pb.NodeChange, digest []byte,
) (*plannedChange, error) {
	c := &plannedChange{sites: sitesOf(nodes), basis: layout}
	drains := false
	for _, change := range changes {
		switch n := findNode(nodes, change.Node); {
		case n == nil:
			return nil, protocol.Errorf(protocol.NotFound, "no node has number %d", change.Node)
		case !IsMember(n):
			return nil, protocol.Errorf(protocol.NotFound, "node %d was removed; its machine may join as a new node, with another number", change.Node)
		}
		if err := c.sites[change.Node-1].applyChange(change); err != nil {
			return nil, err
		}
		drains = drains || change.Kind == pb.NodeChange_DRAIN
	}
	if slices.ContainsFunc(changes, isZoneChange) {
		c.zoneLoss = describeZoneLoss(cluster, nodes, c.sites)
	}
	previous := cluster.Settings.GetRedundancy()
	c.settings = settingsFor(cmp.Or(cluster.Settings, &record.Settings{}), c.sites)
	cluster = withSettings(cluster, c.settings)
	c.input = placementInput(cluster, layout, c.sites, previous)
	if left := countNodesLeft(c.sites, nodes); drains && left < int(HighestRedundancy(cluster)) {
		return nil, tooFewNodesError(cluster, left)
	}
	if drains {
		zones := guardZonesForStripes(cluster, placeableZones(sitesOf(nodes)), placeableZones(c.sites))
		if err := cmp.Or(guardNodesForStripes(cluster, countNodesLeft(c.sites, nodes)), zones); err != nil {
			return nil, err
		}
	}
	before, err := layoutBeforeDrain(r, layout, changes, &c.input)
	if err != nil {
		return nil, err
	}
	if c.restored = before != nil && hasOwnTables(cluster, before); c.restored {
		c.table, c.own = clusterTable(before), before.Own
		return c, nil
	}
	bases, err := listBases(r, cluster, nodes, layout, c.sites)
	for _, c.basis = range bases {
		c.table, c.own = computeTables(cluster, layout, c.basis, c.sites, c.input)
		if digest == nil || c.hasDigest(digest) {
			break
		}
	}
	return c, err
}

func (c *plannedChange) hasDigest(digest []byte) bool {
	own := digestOf(c.newLayoutRow())
	return string(own[:]) == string(digest)
}

// tooFewNodesError refuses a drain and lists what the operator can do. Some buckets may ask
// for more copies than the cluster's settings.
func tooFewNodesError(cluster *record.Cluster, left int) error {
	highest := HighestRedundancy(cluster)
	ways := "add nodes first"
	if asked := cluster.Counters.GetReferencesByRedundancy(); highest > cluster.Settings.GetRedundancy() {
		ways += fmt.Sprintf(", or lower the replication factor of the buckets whose %d block references ask for %d copies (`ashlar bucket set --copies`)",
			asked[highest], highest)
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%d nodes would be left to hold %d copies of a block; %s", left, highest, ways)
}

// newLayoutRow returns the new layout as a row.
func (c *plannedChange) newLayoutRow() *record.Layout { return newLayoutRow(c.table, c.own) }

// countNodesLeft counts the nodes that may hold blocks, excluding those that have long been down. If they were fewer
// than the replication factor, a draining node's copies could never be deleted, and the drain would never finish.
func countNodesLeft(sites []site, nodes []*record.Node) (count int) {
	for i := range sites {
		if sites[i].isPlaceable() && !nodes[i].Away {
			count++
		}
	}
	return count
}

// applyChange applies one change to a node.
func (s *site) applyChange(c *pb.NodeChange) error {
	was := s.state
	switch c.Kind {
	case pb.NodeChange_ADD:
		if was != pb.NodeState_NODE_STATE_JOINING {
			return protocol.Errorf(protocol.PreconditionFailed, "node %d is %s; only a node that is joining can be added", c.Node, NodeStateName(was))
		}
		s.state = pb.NodeState_NODE_STATE_UP
	case pb.NodeChange_DRAIN:
		if !s.isPlaceable() {
			return protocol.Errorf(protocol.PreconditionFailed, "node %d is %s; there is nothing to drain", c.Node, NodeStateName(was))
		}
		s.state = pb.NodeState_NODE_STATE_DRAINING
	case pb.NodeChange_CANCEL_DRAIN:
		if was != pb.NodeState_NODE_STATE_DRAINING && was != pb.NodeState_NODE_STATE_DRAINED {
			return protocol.Errorf(protocol.PreconditionFailed, "node %d is %s; it is not being drained", c.Node, NodeStateName(was))
		}
		s.state = pb.NodeState_NODE_STATE_UP
	case pb.NodeChange_WEIGHT:
		s.weight = c.Weight
	case pb.NodeChange_ZONE:
		s.zone = c.Zone
	}
	return nil
}

// layoutBeforeDrain finds the layout from before the drains that are now canceled. It
// returns nil if that layout is no longer kept, if it names other nodes than the current
// ones, or if other changes than drains were made since.
func layoutBeforeDrain(r Reader, present *record.Layout, changes []*pb.NodeChange, in *placement.Input) (*record.Layout, error) {
	if len(changes) == 0 || !hasOnlyDrains(changes) || slices.ContainsFunc(changes, func(c *pb.NodeChange) bool { return c.Kind == pb.NodeChange_DRAIN }) {
		return nil, nil
	}
	for at := present; len(at.Changes) > 0 && hasOnlyDrains(at.Changes); {
		before := &record.Layout{}
		if known, err := load(r, keyKeptLayout(at.LayoutVersion-1), before); err != nil || !known {
			return nil, err
		}
		if drainedAnyOf(at.Changes, changes) && layoutMatches(before, in) {
			return before, nil
		}
		at = before
	}
	return nil, nil
}

func hasOnlyDrains(changes []*pb.NodeChange) bool {
	return !slices.ContainsFunc(changes, func(c *pb.NodeChange) bool {
		return c.Kind != pb.NodeChange_DRAIN && c.Kind != pb.NodeChange_CANCEL_DRAIN
	})
}

// drainedAnyOf reports whether a layout's changes drained any node whose drain is now
// canceled.
func drainedAnyOf(changes, canceled []*pb.NodeChange) bool {
	return slices.ContainsFunc(changes, func(c *pb.NodeChange) bool {
		return c.Kind == pb.NodeChange_DRAIN && slices.ContainsFunc(canceled, func(o *pb.NodeChange) bool { return o.Node == c.Node })
	})
}

// layoutMatches reports whether the layout uses exactly the nodes in in.Nodes, and has the right number of nodes per
// partition.
func layoutMatches(l *record.Layout, in *placement.Input) bool {
	if int(l.Width) != min(len(in.Nodes), in.Redundancy+in.Spares) {
		return false
	}
	var named []uint32
	for _, node := range clusterTable(l).Places {
		if at, found := slices.BinarySearch(named, node); !found {
			named = slices.Insert(named, at, node)
		}
	}
	return slices.EqualFunc(named, in.Nodes, func(id uint32, n placement.Node) bool { return id == n.ID })
}
