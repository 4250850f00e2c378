package state

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// spareNodes is how many nodes a partition names in addition to the wanted number of
// copies. A writer uses them when one of the first nodes is down.
const spareNodes = 2

// LayoutAlgorithm is the number of the algorithm by which placement.Compute makes the tables
// below feature level 5.
const LayoutAlgorithm = 1

// placeSize is the number of bytes for one node in a layout's table.
const placeSize = 4

// site holds the properties of a node that placement needs.
type site struct {
	state pb.NodeState
	zone  string
	// machine is empty unless the node has registered one.
	machine, address string
	weight           uint64
	// capacity is in bytes.
	capacity uint64
}

func sitesOf(nodes []*record.Node) []site {
	sites := make([]site, len(nodes))
	for i, n := range nodes {
		sites[i] = site{state: n.State, zone: n.Zone, machine: n.Machine, address: n.Address, weight: n.Weight}
		for _, d := range n.Disks {
			sites[i].capacity += d.CapacityBytes
		}
	}
	return sites
}

// isPlaceable reports whether the layout may place blocks on the node. A node that is down, even for long, stays in the
// layout, since it may return.
func (s *site) isPlaceable() bool {
	switch s.state {
	case pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
		return true
	}
	return false
}

// effectiveWeight returns the node's weight for placement, in MiB. This is the node's
// capacity, or the weight that an operator has set, which is in GiB.
func (s *site) effectiveWeight() uint64 {
	if s.weight > 0 {
		return s.weight << 10
	}
	return max(1, s.capacity>>20)
}

// placementInput returns the input from which the table of these nodes is computed. A
// cluster without blocks has nothing to move, so its new table ignores the current one.
func placementInput(c *record.Cluster, l *record.Layout, sites []site, previousRedundancy uint32) placement.Input {
	in := placement.Input{
		Redundancy: int(c.Settings.GetRedundancy()), Spares: spareNodes, Partitions: protocol.Partitions, PreviousRedundancy: int(previousRedundancy),
	}
	for i := range sites {
		if s := &sites[i]; s.isPlaceable() {
			in.Nodes = append(in.Nodes, placement.Node{ID: uint32(i + 1), Zone: s.zone, Machine: hostForPlacement(c, sites, s), Weight: s.effectiveWeight()})
		}
	}
	if countRecords(c.Counters) > 0 {
		in.Previous = clusterTable(l)
	}
	in.Goal = placementGoal(c, sites, in, 0)
	return in
}

// hostForPlacement returns the host of a node, or "" while the feature level ignores machines. A failed disk keeps its
// old address when its machine gets another, so all nodes of a machine take the host of the first.
func hostForPlacement(c *record.Cluster, sites []site, s *site) string {
	if c.Settings.GetFeatureLevel() < 9 {
		return ""
	}
	if s.machine != "" {
		s = &sites[slices.IndexFunc(sites, func(other site) bool { return other.machine == s.machine && other.isPlaceable() })]
	}
	return s.host()
}

func (s *site) host() string {
	port := strings.LastIndexByte(s.address, ':')
	return s.address[:max(port, 0)]
}

func (s *site) sharesMachine(other *site) bool {
	hasSameName := s.machine != "" && s.machine == other.machine
	return hasSameName || s.host() == other.host()
}

// clusterTable and newLayoutRow convert the cluster's table between the form of a layout's
// row and that of package placement.
func clusterTable(l *record.Layout) placement.Table { return unpackTable(l.GetTable(), l.GetWidth()) }

func newLayoutRow(t placement.Table, own []*record.OwnTable) *record.Layout {
	return &record.Layout{Width: uint32(t.Width), Table: packTable(t), Own: own}
}

// Why a layout was made. These numbers are stored and never change their meaning.
const (
	LayoutAsked      uint32 = 1
	LayoutJoined     uint32 = 2
	LayoutRemoved    uint32 = 3
	LayoutRedundancy uint32 = 4
	LayoutZone       uint32 = 5
)

// recomputeLayout computes a new layout without a command from an operator. This happens
// when a node is removed or the replication factor changes. In a cluster without blocks it also
// happens when members or zones change.
func (a *applier) recomputeLayout(cause, node, previousRedundancy uint32) {
	sites := sitesOf(a.m.nodes)
	bases, err := listBases(a, a.cluster, a.m.nodes, a.m.layout, sites)
	a.noteError(err)
	in := placementInput(a.cluster, a.m.layout, sites, previousRedundancy)
	row := newLayoutRow(computeTables(a.cluster, a.m.layout, bases[0], sites, in))
	row.Cause, row.Node = cause, node
	a.setLayout(row)
}

// computeTables computes the tables that replace those of current, and moves as few slots of basis as possible. in is
// the placementInput of current, so the fault tolerance to keep does not depend on the basis.
func computeTables(c *record.Cluster, current, basis *record.Layout, sites []site, in placement.Input) (placement.Table, []*record.OwnTable) {
	fromBasis := in
	if basis != current {
		basis = withSuccessors(basis, sites)
		fromBasis = rebaseInput(in, basis)
	}
	table := placement.Compute(fromBasis)
	var own []*record.OwnTable
	for _, r := range ownRedundancies(c) {
		own = append(own, computeOwnTable(c, sites, r, ownTable(current, r), ownTable(basis, r), in, table))
	}
	return table, own
}

// setLayout makes row the current layout. It stores the replaced layout if blocks may still
// be placed by it.
func (a *applier) setLayout(row *record.Layout) {
	if countRecords(a.cluster.Counters) > 0 {
		a.keepLayout(a.m.layout)
	}
	a.cluster.LayoutVersion++
	row.LayoutVersion = a.cluster.LayoutVersion
	row.Applied, row.AppliedUnixMs = VersionToPB(a.version()), a.nowUnixMs
	a.m.layout = row
	a.store(keyLayout(), row)
}

// maxLayouts is how many replaced layouts are kept.
const maxLayouts = 16

// keepLayout stores a replaced layout under its version, and deletes the oldest ones if
// there are too many.
func (a *applier) keepLayout(l *record.Layout) {
	a.store(keyKeptLayout(l.LayoutVersion), l)
	filed, err := keptLayouts(a)
	a.noteError(err)
	for len(filed) > maxLayouts {
		a.delete(keyKeptLayout(filed[0]))
		filed = filed[1:]
	}
}

// keptLayouts lists the versions of the replaced layouts that are kept, in ascending order.
func keptLayouts(r Reader) (versions []uint64, err error) {
	prefix := []byte{tableLayouts}
	err = r.Scan(prefix, prefixEnd(prefix), func(key, _ []byte) bool {
		versions = append(versions, binary.BigEndian.Uint64(key[1:]))
		return true
	})
	return versions, err
}

// retireLayouts records that the layouts below version do not place any block any more.
func (a *applier) retireLayouts(version uint64) {
	filed, err := keptLayouts(a)
	a.noteError(err)
	for _, v := range filed {
		row := &record.Layout{}
		if v < version && a.load(keyKeptLayout(v), row) && row.Retired == nil {
			row.Retired = VersionToPB(a.version())
			a.store(keyKeptLayout(v), row)
		}
	}
}
