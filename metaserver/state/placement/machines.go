package placement

import "slices"

// growthForSpread limits what it may cost to keep copies on different machines: no quota grows by more than one part in
// so many.
const growthForSpread = 10

// numberMachines returns, for each node, the first node of its machine.
func numberMachines(nodes []Node) []int {
	machine := make([]int, len(nodes))
	for v, n := range nodes {
		machine[v] = v
		if n.Machine != "" {
			machine[v] = slices.IndexFunc(nodes, func(other Node) bool { return other.Machine == n.Machine && other.Zone == n.Zone })
		}
	}
	return machine
}

func sumByMachine(machine, slots []int) []int {
	sums := make([]int, len(machine))
	for v, m := range machine {
		sums[m] += slots[v]
	}
	return sums
}

// evenOutMachines changes the quotas within each zone so that no machine needs more slots in a partition than with
// machines of equal size. Otherwise one that is slightly larger, if only by rounding, would hold two of three copies of
// some blocks. A zone whose machines differ too much for that keeps its quotas.
func evenOutMachines(in Input, r rule, quota []int) {
	machine := numberMachines(in.Nodes)
	for z := range r.base {
		var nodes []int
		machines, slots := 0, 0
		for v := range in.Nodes {
			if r.zone[v] == z {
				nodes = append(nodes, v)
				machines += boolToInt(machine[v] == v)
				slots += quota[v]
			}
		}
		if slots == 0 {
			continue
		}
		perPartition := (slots + machines*in.Partitions - 1) / (machines * in.Partitions)
		copy(quota, capMachines(nodes, machine, quota, perPartition*in.Partitions, in.Partitions))
	}
}

// capMachines moves quota between these nodes, in proportion to what they have, until no machine has more than limit.
// It returns the quotas unchanged if that fails.
func capMachines(nodes, machine, before []int, limit, partitions int) []int {
	quota, sums := slices.Clone(before), sumByMachine(machine, before)
	for {
		from, to := nobody, nobody
		for _, v := range nodes {
			mayGive := sums[machine[v]] > limit
			mayTake := sums[machine[v]] < limit && quota[v] < partitions && (quota[v]-before[v])*growthForSpread < before[v]
			if mayGive && quota[v] > 0 && (from == nobody || quota[v]*before[from] > quota[from]*before[v]) {
				from = v
			}
			if mayTake && (to == nobody || (quota[v]+1)*before[to] < (quota[to]+1)*before[v]) {
				to = v
			}
		}
		if from == nobody {
			return quota
		}
		if to == nobody {
			return before
		}
		quota[from]--
		sums[machine[from]]--
		quota[to]++
		sums[machine[to]]++
	}
}

// spreadOverMachines exchanges replica slots between nodes of one zone, until no machine has more slots in a partition
// than its quotas force on it. That is one, unless the machine has more slots than there are partitions. An exchange
// changes neither the load of a node nor the zones of a partition.
//
// An exchange always exists. If the machine has too many slots in p, it has at least two fewer in some q. Its zone has at
// most one fewer there, so another machine of the zone has more slots in q than in p. That machine's highest count does
// not rise by the exchange, so one pass over the machines is enough.
func (b *board) spreadOverMachines() {
	s := spreading{board: b, machine: numberMachines(b.nodes)}
	for m, total := range sumByMachine(s.machine, b.load) {
		if total <= b.load[m] {
			continue
		}
		s.crowded, s.most = m, (total+b.partitions-1)/b.partitions
		for p := range b.partitions {
			for s.countOn(p, m) > s.most && s.relieve(p) {
			}
		}
	}
}

type spreading struct {
	*board
	machine []int
	// crowded is the machine that is being spread, and most the number of slots that it may have in a partition.
	crowded, most int
}

func (s *spreading) countOn(p, machine int) (n int) {
	for _, v := range s.wantedPlaces(p) {
		if s.machine[v] == machine {
			n++
		}
	}
	return n
}

// relieve makes one exchange for partition p. It first tries to bring back a node that has just left p, because then no
// more data moves than without the exchange.
func (s *spreading) relieve(p int) bool {
	start := int(hashPartition(saltExchange, p, 0) % uint64(s.partitions))
	for _, w := range s.wantedBefore(p) {
		if w == nobody || !s.mayEnter(p, w) {
			continue
		}
		for i := range s.at[w] {
			if s.exchange(p, s.at[w][(start+i)%len(s.at[w])], w) {
				return true
			}
		}
	}
	for i := range s.partitions {
		q := (start + i) % s.partitions
		for _, w := range s.wantedPlaces(q) {
			if s.mayEnter(p, w) && s.exchange(p, q, w) {
				return true
			}
		}
	}
	return false
}

// mayEnter reports whether w is on another machine of the crowded machine's zone, and not in partition p.
func (s *spreading) mayEnter(p, w int) bool {
	return s.zone[w] == s.zone[s.crowded] && s.machine[w] != s.crowded && !slices.Contains(s.wantedPlaces(p), w)
}

// exchange moves w from partition q to p, and a node of the crowded machine from p to q, if that spreads both machines.
// It prefers a node that is new in p, which has no data there yet.
func (s *spreading) exchange(p, q, w int) bool {
	if s.countOn(q, s.crowded) >= s.most || s.countOn(q, s.machine[w]) <= s.countOn(p, s.machine[w]) {
		return false
	}
	leaving := nobody
	for _, v := range s.wantedPlaces(p) {
		mayLeave := s.machine[v] == s.crowded && !slices.Contains(s.wantedPlaces(q), v)
		isBetter := leaving == nobody || !slices.Contains(s.wantedBefore(p), v)
		if mayLeave && isBetter {
			leaving = v
		}
	}
	s.movePlace(p, leaving, w)
	s.movePlace(q, w, leaving)
	return true
}
