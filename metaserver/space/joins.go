package space

import "slices"

// sameSize is the share of another node's size from which a node does not count as smaller.
const sameSize = 0.98

// ChooseJoins returns those of the joining nodes that may be added to the layout now. A node waits if it would raise the
// automatic replication factor, and is too small for the data. It would have to take a copy of every block, so the store
// would refuse writes once that node is full. why is the plan of the first node that waits.
func (p *Planner) ChooseJoins(joining []uint32) (chosen []uint32, why string) {
	if p.whyJoinWaits(joining) == "" {
		return joining, ""
	}
	if at := slices.IndexFunc(joining, func(node uint32) bool { return p.whyJoinWaits([]uint32{node}) == "" }); at >= 0 {
		return joining[at : at+1], ""
	}
	return nil, p.whyJoinWaits(joining[:1])
}

func (p *Planner) whyJoinWaits(joining []uint32) string {
	c := p.changeCluster(p.placing.RedundancyWith(p.cluster, joining), joining)
	plan := p.plan(c)
	if plan.LackingBytes == 0 || !p.isAnySmaller(joining, c.nodes) {
		return ""
	}
	return plan.Text
}

// isAnySmaller reports whether a joining node can hold less than each node in the layout. Otherwise the store loses no
// capacity, and some more copies are better than none.
func (p *Planner) isAnySmaller(joining, all []uint32) bool {
	room := p.divideRoom(all, false)
	return slices.ContainsFunc(joining, func(node uint32) bool {
		return !slices.ContainsFunc(p.placing.ListPlaced(), func(placed uint32) bool {
			bytes, isKnown := room[placed]
			return isKnown && float64(room[node]) >= sameSize*float64(bytes+p.placing.Nodes[placed-1].GetCopiesStoredBytes())
		})
	})
}
