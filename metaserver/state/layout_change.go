package state

import (
	"cmp"
	"unicode/utf8"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Limits of a change of layout.
const (
	// MaxLayoutChanges is the most changes that one command may have.
	MaxLayoutChanges = 256
	// MaxNodeWeight is the highest weight that an operator may give a node. A weight counts
	// as that many GiB of capacity.
	MaxNodeWeight = 1 << 32
	// MaxLayoutReason is the longest reason that is stored with a layout, in bytes.
	MaxLayoutReason = 256
)

func validateChangeLayout(q *record.ChangeLayout) error {
	if q.Algorithm != LayoutAlgorithm && q.Algorithm != capacityAlgorithm {
		return protocol.Errorf(protocol.Unsupported, "this build knows the placement algorithms %d and %d, not %d",
			LayoutAlgorithm, capacityAlgorithm, q.Algorithm)
	}
	if len(q.TableDigest) != protocol.HashSize {
		return protocol.Errorf(protocol.InvalidArgument, "a table's digest must have %d bytes, not %d", protocol.HashSize, len(q.TableDigest))
	}
	if len(q.Reason) > MaxLayoutReason || !utf8.ValidString(q.Reason) {
		return protocol.Errorf(protocol.InvalidArgument, "the reason for a layout must be at most %d bytes of UTF-8, not %.64q (%d bytes)",
			MaxLayoutReason, q.Reason, len(q.Reason))
	}
	return validateNodeChanges(q.Changes)
}

// validateNodeChanges checks the form of the changes. It also refuses two changes of the
// same property of a node: whether it holds blocks, its weight or its zone.
func validateNodeChanges(changes []*pb.NodeChange) error {
	if len(changes) > MaxLayoutChanges {
		return protocol.Errorf(protocol.InvalidArgument, "a layout must have at most %d changes, not %d", MaxLayoutChanges, len(changes))
	}
	for i, c := range changes {
		switch c.GetKind() {
		case pb.NodeChange_ADD, pb.NodeChange_DRAIN, pb.NodeChange_CANCEL_DRAIN:
		case pb.NodeChange_WEIGHT:
			if c.Weight > MaxNodeWeight {
				return protocol.Errorf(protocol.InvalidArgument, "a node's weight must be at most %d, not %d", uint64(MaxNodeWeight), c.Weight)
			}
		case pb.NodeChange_ZONE:
			if err := validateZone(c.Zone); err != nil {
				return err
			}
		default:
			return protocol.Errorf(protocol.Unsupported, "this build does not know change %d of a node", c.GetKind())
		}
		for _, other := range changes[:i] {
			if other.Node == c.Node && changedAspect(other) == changedAspect(c) {
				return protocol.Errorf(protocol.InvalidArgument, "only one change may set %s for node %d", changedAspect(c), c.Node)
			}
		}
	}
	return nil
}

func changedAspect(c *pb.NodeChange) string {
	switch c.Kind {
	case pb.NodeChange_WEIGHT:
		return "the weight"
	case pb.NodeChange_ZONE:
		return "the zone"
	}
	return "whether blocks are placed"
}

// knownChangeFields copies the changes with only the fields that this build knows.
func knownChangeFields(changes []*pb.NodeChange) []*pb.NodeChange {
	out := make([]*pb.NodeChange, len(changes))
	for i, c := range changes {
		out[i] = &pb.NodeChange{Node: c.Node, Kind: c.Kind}
		switch c.Kind {
		case pb.NodeChange_WEIGHT:
			out[i].Weight = c.Weight
		case pb.NodeChange_ZONE:
			out[i].Zone = c.Zone
		}
	}
	return out
}

// changeLayout applies changes to nodes, computes a new partition table and starts a rebalancing scan. It refuses the
// command if the layout has changed since the change was planned, or if the new table differs from the planned one. A
// command without node changes just rebalances.
func (a *applier) changeLayout(q *record.ChangeLayout) *record.Result {
	// The feature level selects the placement algorithm. A layout planned before the level rose is accepted only if its
	// digest matches the table computed now.
	if q.Algorithm > layoutAlgorithm(a.cluster) {
		return a.refuseWith(a.guardLevel(5))
	}
	if q.IfLayoutVersion != a.cluster.LayoutVersion {
		return a.refuse(protocol.Changed, "the layout is at version %d now, not %d; plan the change again", a.cluster.LayoutVersion, q.IfLayoutVersion)
	}
	c, err := planLayoutChange(a, a.cluster, a.m.nodes, a.m.layout, q.Changes, q.TableDigest)
	if err == nil {
		err = cmp.Or(a.guardLockedLayout(q.Changes, c.settings), a.guardZoneChanges(q, c))
	}
	if err != nil {
		return a.refuseWith(err)
	}
	if !c.hasDigest(q.TableDigest) {
		return a.refuse(protocol.Changed, "the table differs from the planned one: a node may have reported other capacities since; plan the change again")
	}
	a.takeVersion()
	for i := range c.sites {
		a.changeNode(uint32(i+1), &c.sites[i])
	}
	a.forgetZoneHistory(q.Changes)
	row := c.newLayoutRow()
	row.Cause, row.Reason, row.Changes = LayoutAsked, q.Reason, knownChangeFields(q.Changes)
	a.followNodes(func(uint32) {
		a.setLayout(row)
		if len(q.Changes) == 0 {
			a.startSweep(SweepRebalance, 0)
		} else {
			a.startSweep(SweepLayout, 0)
		}
	})
	if a.level() >= 2 {
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_LAYOUT, Changes: row.Changes})
	}
	return a.success()
}

// changeNode copies the state, zone and weight of s, the changed node, to the node's row.
func (a *applier) changeNode(id uint32, s *site) {
	n := a.node(id)
	if n.State == s.state && n.Zone == s.zone && n.Weight == s.weight {
		return
	}
	n.Zone, n.Weight = s.zone, s.weight
	a.markNodeDirty(id)
	if n.State != s.state {
		a.storeNodeState(id, s.state, false)
	}
}

// storeNodeState changes a node's state, and updates the cluster's list of nodes that are away (draining, or down for
// long).
func (a *applier) storeNodeState(id uint32, state pb.NodeState, away bool) {
	n := a.node(id)
	if n.State != state {
		n.State, n.StateSinceUnixMs = state, a.nowUnixMs
	}
	n.Away = away
	a.markNodeDirty(id)
	a.cluster.Away = awayNodes(a.m.nodes)
}
