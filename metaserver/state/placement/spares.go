package placement

import (
	"math/bits"
	"slices"
)

// With scatterFrom nodes or more, algorithm 2 breaks ties between spares by hash. If node numbers decided, the same
// nodes would always be the first spare, and get twice their share of a repair.
const scatterFrom = 24

// chooseSpares chooses the spare nodes of all partitions; each is the number of spares per partition. A spare must be
// able to replace any of the partition's nodes. So it comes from a zone that has an unused node and as few of the
// partition's nodes as possible, ideally none. A spare of the previous table is kept if it is in such a zone and is not
// a spare in too many partitions. Otherwise the eligible node that is a spare in the fewest partitions, relative to its
// weight, is chosen.
func (b *board) chooseSpares(each int, scatters bool) []int {
	s := &spares{board: b, scatters: scatters, load: make([]int, len(b.nodes)), counts: make([]int, len(b.base))}
	all := rule{wanted: each, zone: make([]int, len(b.nodes)), base: []int{each}, open: []bool{false}, size: []int{len(b.nodes)}}
	s.quota = apportionPlaces(b.nodes, all, b.partitions)
	for p := range b.partitions {
		s.taken = append(s.taken[:0], b.wantedPlaces(p)...)
		clear(s.counts)
		for _, v := range s.taken {
			s.counts[b.zone[v]]++
		}
		for range each {
			v := s.nextSpare(p)
			s.load[v]++
			s.counts[b.zone[v]]++
			s.taken = append(s.taken, v)
			s.out = append(s.out, v)
		}
	}
	return s.out
}

type spares struct {
	*board
	scatters bool
	// quota is the number of partitions in which each node would be a spare if zones did not matter. load is the number
	// so far.
	quota, load []int
	out         []int
	// counts and taken describe the current partition: its number of nodes in each zone,
	// and its nodes.
	counts, taken []int
}

func (s *spares) nextSpare(p int) int {
	fewest := len(s.nodes)
	for z, n := range s.counts {
		if n < s.size[z] {
			fewest = min(fewest, n)
		}
	}
	for _, v := range s.sparesBefore(p) {
		if v != nobody && s.counts[s.zone[v]] == fewest && !slices.Contains(s.taken, v) && s.load[v] <= s.quota[v]+s.quota[v]/8 {
			return v
		}
	}
	best := nobody
	for v, z := range s.zone {
		if s.counts[z] == fewest && (best == nobody || s.isBetter(p, v, best)) && !slices.Contains(s.taken, v) {
			best = v
		}
	}
	return best
}

func (s *spares) isBetter(p, v, w int) bool {
	return s.isRarer(v, w) || s.scatters && !s.isRarer(w, v) && s.rank(p, v) > s.rank(p, w)
}

// isRarer reports whether node v is a spare in fewer partitions than node w, relative to their weights.
func (s *spares) isRarer(v, w int) bool {
	vHigh, vLow := bits.Mul64(s.nodes[v].Weight, uint64(s.load[w]+1))
	wHigh, wLow := bits.Mul64(s.nodes[w].Weight, uint64(s.load[v]+1))
	return vHigh > wHigh || vHigh == wHigh && vLow > wLow
}
