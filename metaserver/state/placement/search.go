package placement

import "slices"

// far serves as infinity: it exceeds the cost of any chain of slot reassignments.
const far = 1 << 30

// search finds augmenting paths, called chains, of replica slot reassignments. A chain begins with an empty slot, or
// with a node above its quota, and ends with a node below its quota. Each node in between gains a slot in one partition
// and gives up its slot in another.
//
// A replica slot costs nothing for a node that had it in the previous table, and otherwise 1. A node that gives away a
// slot that it did not have before gets that 1 back. The cheapest chains are carried out first, and the shortest of
// these. So at each moment the board has moved as few slots as possible for its current loads (successive shortest
// paths, Edmonds and Karp 1972). A shortest chain has no short cut, so its exchanges do not conflict with each other.
type search struct {
	*board
	// slope is the highest cost, in moved replicas, of any augmenting path (chain) applied so far, and at least 1.
	// Later paths cost at least as much.
	slope int
	// best is the lowest cost at which the search has reached each node. unseen lists the
	// nodes that it has not reached yet.
	best   []int
	unseen []int
	steps  []step
	// within and accept limit the cost of chains in one search. The search ignores chains
	// that cost more than within. It carries out a chain at once if the chain costs at most
	// accept, and counts it in carried. Of the other chains it only remembers the cheapest
	// one: found is the index of its last step.
	within, accept int
	carried, found int
	zoneFits       []int8 // scratch: 0 unknown, 1 yes, -1 no
	visit          []int  // scratch: partitions
	undo           []step // scratch: what a chain has changed so far
}

// step is one exchange of a chain: node gains the replica slot of node from in partition p. cost is the cost of the
// chain up to this step. parent is the index of the previous step, or nobody for the first step. If the chain begins
// with a node above its quota, its first step only names that node and has no partition.
type step struct {
	node, cost, p, from, parent int
	// dead is set once this reassignment has become impossible in the current search.
	dead bool
}

func newSearch(b *board) *search {
	return &search{
		board: b, slope: 1, best: make([]int, len(b.nodes)), zoneFits: make([]int8, len(b.base)),
	}
}

// carryOutChains applies augmenting paths (chains of slot reassignments) whose cumulative cost never exceeds cost. It
// reports whether it found any.
func (s *search) carryOutChains(cost int) bool {
	s.within, s.accept = cost, cost
	s.searchChains()
	return s.carried > 0
}

// carryOutAll moves replica slots between nodes, chain by chain, until no slot is empty and no node has more slots than
// its quota. This always succeeds: a solution exists (Gale's theorem), and as long as it is not reached, some chain of
// moves brings the table closer.
func (s *search) carryOutAll() {
	for s.hasShortfall() {
		if s.carryOutChains(s.slope) {
			continue
		}
		s.within, s.accept = far, -far
		s.searchChains()
		if s.found != nobody {
			s.slope = max(s.slope, s.steps[s.found].cost)
			s.carryOutChain(s.steps[s.found], s.found)
		}
		if s.carried == 0 {
			panic("placement: quotas that cannot be met")
		}
	}
}

// searchChains finds augmenting paths (chains of slot reassignments), shortest first, and applies those that cost at
// most s.accept.
func (s *search) searchChains() {
	s.steps, s.unseen, s.carried, s.found = s.steps[:0], s.unseen[:0], 0, nobody
	for v := range s.nodes {
		s.best[v] = far
		s.unseen = append(s.unseen, v)
	}
	for v := range s.nodes {
		if s.load[v] > s.quota[v] {
			s.noteReached(step{node: v, p: nobody, from: nobody, parent: nobody})
		}
	}
	for p := range s.partitions {
		for slices.Contains(s.wantedPlaces(p), nobody) && s.offerPlace(p, nobody, 0, nobody) {
		}
	}
	for i := 0; i < len(s.steps); i++ {
		v, cost := s.steps[i].node, s.steps[i].cost
		s.visit = append(s.visit[:0], s.at[v]...)
		for _, p := range s.visit {
			if s.carried > 0 && !s.isChainPossible(i) {
				break
			}
			if slices.Contains(s.wantedPlaces(p), v) {
				s.offerPlace(p, v, cost-s.gainCost(p, v), i)
			}
		}
	}
}

// gainCost returns the cost of giving node v a replica slot in partition p: 0 if v had a slot there in the previous
// table, and otherwise 1.
func (s *search) gainCost(p, v int) int {
	if slices.Contains(s.wantedBefore(p), v) {
		return 0
	}
	return 1
}

// offerPlace looks for nodes that may take the replica slot of node from in partition p. parent is the last step of the
// chain so far. cost is the cost of the chain, less what node from gets back for giving this slot away. offerPlace
// stops as soon as it has carried out a chain, and reports whether it has.
func (s *search) offerPlace(p, from, cost, parent int) bool {
	if cost > s.within {
		return false
	}
	carried := s.carried
	clear(s.zoneFits)
	to := step{cost: cost, p: p, from: from, parent: parent}
	for _, to.node = range s.wantedBefore(p) {
		if to.node != nobody && s.best[to.node] > cost {
			if s.takeStep(to); s.carried > carried {
				return true
			}
		}
	}
	to.cost++
	if to.cost < s.within {
		for to.node = range s.nodes {
			if s.best[to.node] > to.cost {
				if s.takeStep(to); s.carried > carried {
					return true
				}
			}
		}
	}
	if to.cost != s.within {
		return false
	}
	left := s.unseen[:0]
	for _, to.node = range s.unseen {
		if s.carried > carried || s.best[to.node] > to.cost && !s.takeStep(to) {
			left = append(left, to.node)
		}
	}
	s.unseen = left
	return s.carried > carried
}

// takeStep adds a step to the search if the step is legal, and then returns true: the node
// of the step is reached and need not be looked at again. If the node is below its quota
// and the chain costs at most s.accept, takeStep carries out the chain instead and returns
// false.
func (s *search) takeStep(to step) bool {
	z := s.zone[to.node]
	if s.zoneFits[z] == 0 {
		s.zoneFits[z] = -1
		if s.zoneHasRoom(to.p, z, to.from) {
			s.zoneFits[z] = 1
		}
	}
	if s.zoneFits[z] < 0 || slices.Contains(s.wantedPlaces(to.p), to.node) {
		return false
	}
	if s.shortfall(to.node) > 0 && to.cost <= s.accept {
		if to.parent == nobody || s.isChainPossible(to.parent) {
			s.carryOutChain(to, nobody)
		}
		return false
	}
	s.noteReached(to)
	return true
}

// noteReached records that the search has reached a node at a lower cost than before.
func (s *search) noteReached(to step) {
	s.best[to.node] = to.cost
	s.steps = append(s.steps, to)
	if s.shortfall(to.node) > 0 && (s.found == nobody || to.cost < s.steps[s.found].cost) {
		s.found = len(s.steps) - 1
	}
}

// isChainPossible reports whether the chain up to step i can still be carried out: none of its steps is dead, and the
// node at its beginning still has too many replica slots.
func (s *search) isChainPossible(i int) bool {
	for ; i != nobody; i = s.steps[i].parent {
		if s.steps[i].dead {
			return false
		}
		if at := s.steps[i]; at.p == nobody {
			return s.load[at.node] > s.quota[at.node]
		}
	}
	return true
}

// carryOutChain carries out the chain that ends with the step at. i is the index of this
// step in s.steps, or nobody if it is not in there. An earlier chain of this search may
// have made an exchange impossible. Then carryOutChain makes the same exchange in another
// partition. If no partition allows the exchange, it undoes the chain and marks the step as
// dead.
func (s *search) carryOutChain(at step, i int) {
	s.undo = s.undo[:0]
	for at.p != nobody {
		cost := at.cost
		if at.parent != nobody {
			cost -= s.steps[at.parent].cost
		}
		if at.p = s.findPartition(at, cost); at.p == nobody {
			if i != nobody {
				s.steps[i].dead = true
			}
			for _, done := range slices.Backward(s.undo) {
				s.movePlace(done.p, done.node, done.from)
			}
			return
		}
		s.movePlace(at.p, at.from, at.node)
		s.undo = append(s.undo, at)
		if i = at.parent; i == nobody {
			break
		}
		at = s.steps[i]
	}
	s.carried++
}

// findPartition returns a partition in which the given slot reassignment is currently allowed and has the given cost.
// It prefers at.p, the partition for which it was planned.
func (s *search) findPartition(at step, cost int) int {
	if s.isLegal(at.p, at) {
		return at.p
	}
	if at.from == nobody {
		for p := range s.partitions {
			if s.gainCost(p, at.node) == cost && s.isLegal(p, at) {
				return p
			}
		}
		return nobody
	}
	for _, p := range s.at[at.from] {
		if s.gainCost(p, at.node)-s.gainCost(p, at.from) == cost && s.isLegal(p, at) {
			return p
		}
	}
	return nobody
}

// isLegal reports whether at.node may take over the replica slot of at.from in partition p.
func (s *search) isLegal(p int, at step) bool {
	row := s.wantedPlaces(p)
	return slices.Contains(row, at.from) && !slices.Contains(row, at.node) && s.zoneHasRoom(p, s.zone[at.node], at.from)
}
