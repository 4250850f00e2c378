package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// A new layout moves as few slots as possible from its basis, which is normally the current layout. But replacing a node
// takes two changes, a removal or drain and an addition, in either order. Each of them alone shifts slots between the
// other nodes. So the second change starts from the layout before the first, while most blocks are still placed by that.
// The basis only chooses among tables with the same quotas and the same fault tolerance.

// replacementLevel is the feature level from which an earlier layout can be the basis.
const replacementLevel = 10

// listBases returns the layouts from which the tables for these sites may be computed, the best first. One of them is
// current. The other is the newest kept layout with as many nodes as the new one, if only nodes have come or gone since.
func listBases(r Reader, c *record.Cluster, nodes []*record.Node, current *record.Layout, sites []site) ([]*record.Layout, error) {
	if c.Settings.GetFeatureLevel() < replacementLevel || countRecords(c.Counters) == 0 {
		return []*record.Layout{current}, nil
	}
	wanted := len(placeableZones(sites))
	basis, count := current, countNamedNodes(current, len(nodes))
	for count != wanted {
		earlier := &record.Layout{}
		known, err := load(r, keyKeptLayout(basis.LayoutVersion-1), earlier)
		countEarlier := countNamedNodes(earlier, len(nodes))
		if err != nil || !known || countEarlier == count {
			return []*record.Layout{current}, err
		}
		basis, count = earlier, countEarlier
	}
	switch {
	case basis == current:
		return []*record.Layout{current}, nil
	case basis.Retired != nil, hasFilledNewNode(nodes, basis, current, sites):
		return []*record.Layout{current, basis}, nil
	}
	return []*record.Layout{basis, current}, nil
}

// rebaseInput returns the input for the cluster's table with the table of an earlier layout as the previous one. That
// layout has as many nodes as the new one, and so the same automatic replication factor.
func rebaseInput(in placement.Input, earlier *record.Layout) placement.Input {
	in.Previous, in.PreviousRedundancy = clusterTable(earlier), in.Redundancy
	return in
}

// withSuccessors returns the tables of l, in which each node that has left is replaced by a new node of its machine, if
// there is one. Otherwise new nodes on several machines would share the free slots, and spreading these would move others.
func withSuccessors(l *record.Layout, sites []site) *record.Layout {
	slots, successors := countSlots(l, len(sites)), make([]uint32, len(sites))
	for old := range sites {
		if slots[old] == 0 || sites[old].isPlaceable() {
			continue
		}
		for next := range sites {
			if slots[next] == 0 && sites[next].isPlaceable() && sites[next].sharesMachine(&sites[old]) {
				successors[old] = uint32(next + 1)
				slots[next] = slots[old]
				break
			}
		}
	}
	replace := func(packed []byte, width uint32) []byte {
		t := unpackTable(packed, width)
		for i, node := range t.Places {
			t.Places[i] = cmp.Or(successors[node-1], node)
		}
		return packTable(t)
	}
	out := &record.Layout{Width: l.Width, Table: replace(l.Table, l.Width)}
	for _, own := range l.Own {
		out.Own = append(out.Own, &record.OwnTable{Redundancy: own.Redundancy, Width: own.Width, Table: replace(own.Table, own.Width)})
	}
	return out
}

// countSlots returns for each node, by number, how many slots it has in the cluster's table, spares included.
func countSlots(l *record.Layout, nodes int) []uint32 {
	return countPlaces(clusterTable(l), int(l.Width), nodes)
}

func countNamedNodes(l *record.Layout, nodes int) (count int) {
	for _, slots := range countSlots(l, nodes) {
		if slots > 0 {
			count++
		}
	}
	return count
}

// hasFilledNewNode reports whether a node that was added after the earlier layout, and stays, has received half of its
// share. From about then on, undoing those moves would cost more than it saves.
func hasFilledNewNode(nodes []*record.Node, earlier, current *record.Layout, sites []site) bool {
	before, now := countSlots(earlier, len(nodes)), countSlots(current, len(nodes))
	var copies, weight uint64
	for i, n := range nodes {
		if now[i] > 0 {
			copies += n.Copies
			weight += sites[i].effectiveWeight()
		}
	}
	for i, n := range nodes {
		isNew := before[i] == 0 && now[i] > 0 && sites[i].isPlaceable()
		if isNew && 2*n.Copies > scale(copies, sites[i].effectiveWeight(), weight) {
			return true
		}
	}
	return false
}
