package state

import (
	"math"
	"slices"
)

// A partition has few spares, so more of its nodes can be away than they replace. Other nodes of the layout then become
// its target nodes. Marks and drops depend on the target nodes, so this choice is part of applying the log.

// fallbackLevel is the feature level from which a target node can be outside its partition.
const fallbackLevel = 7

// addFallbacks extends the target nodes of a partition to count, as far as the layout has nodes that are not away.
func (p *Placing) addFallbacks(wanted []uint32, partition uint32, count int) []uint32 {
	if p.level < fallbackLevel || len(p.Away) == 0 {
		return wanted
	}
	for len(wanted) < count {
		node := p.findFallback(wanted, partition)
		if node == 0 {
			break
		}
		wanted = append(wanted, node)
	}
	return wanted
}

// findFallback returns another node from a zone with the fewest wanted nodes, or 0 if there is none. Rendezvous hashing
// breaks ties, so the load spreads, and the choice stays when an unrelated node fails.
func (p *Placing) findFallback(wanted []uint32, partition uint32) (best uint32) {
	counts := map[string]int{}
	for _, zone := range p.zonesOf(wanted) {
		counts[zone]++
	}
	fewest, highest := math.MaxInt, uint64(0)
	for i, n := range p.Nodes {
		if !isPlaceable(n) || n.Away {
			continue
		}
		node := uint32(i + 1)
		inZone, rank := counts[n.Zone], rankFallback(partition, node)
		winsTie := inZone == fewest && rank > highest
		isBetter := inZone < fewest || winsTie
		if isBetter && !slices.Contains(wanted, node) {
			best, fewest, highest = node, inZone, rank
		}
	}
	return best
}

// rankFallback mixes a partition and a node with the finalizer of SplitMix64. A change needs a new feature level.
func rankFallback(partition, node uint32) uint64 {
	x := uint64(partition)<<32 | uint64(node)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// mayUseFallbacks reports whether so many nodes of the layout are away that a target node may be outside its partition.
// No erasure code has fewer spares than copies have.
func (a *applier) mayUseFallbacks() bool {
	away := 0
	for _, node := range a.cluster.Away {
		if isPlaceable(a.node(node)) {
			away++
		}
	}
	return a.level() >= fallbackLevel && away > spareNodes
}
