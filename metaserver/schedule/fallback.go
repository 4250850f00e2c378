package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// listRepairNodes returns the nodes that may get a missing copy of a block, best first: the nodes of its partition, and
// then its other target nodes. If all of these are full, unreachable or lack a disk, the other nodes that can take a copy follow.
func (p *planningState) listRepairNodes(obs *Observation, h protocol.Hash, b *record.Block) []uint32 {
	nodes := p.placing.PartitionNodes(h[:], b)
	for _, node := range p.placing.WantedNodes(h[:], b) {
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	nodes = slices.DeleteFunc(nodes, func(node uint32) bool { return !p.isMember(node) || p.isAway(node) || copyOn(b, node) != nil })
	takesCopy := func(node uint32) bool {
		n := obs.node(node)
		return n != nil && n.Reachable && !n.lacksSpace() && !n.Missing && copyOn(b, node) == nil
	}
	if !p.allowsSubstitutes() || slices.ContainsFunc(nodes, takesCopy) {
		return nodes
	}
	others := slices.DeleteFunc(p.listUpNodes(h), func(node uint32) bool { return !takesCopy(node) })
	return append(nodes, others[:min(len(others), maxFallbacks)]...)
}

// maxFallbacks limits the usable fallback nodes among which a plan chooses for one copy or shard.
const maxFallbacks = 16
