package placement

import "slices"

// nobody is the sentinel index for "no node", as in an empty replica slot. The search also uses it for "no partition"
// and "no step".
const nobody = -1

// board is a partition table under construction. Nodes, zones and partitions are identified by zero-based indexes.
type board struct {
	rule
	nodes      []Node
	partitions int
	quota      []int
	// load is how many replica slots each node has now. free is how many slots the nodes of each zone still need to
	// reach their quotas.
	load, free []int
	// places lists the target node in each replica slot. The slots of partition p begin at index p*wanted.
	places []int
	// extras counts, for each partition, the zones that have one replica slot more than their per-partition minimum
	// (base).
	extras []int
	// had lists the target nodes of the previous table: hadWidth nodes for each partition. stood lists the spares of
	// that table: stoodWidth nodes for each partition.
	had, stood           []int
	hadWidth, stoodWidth int
	// at lists the partitions of each node.
	at [][]int
}

func newBoard(in Input) *board {
	b := &board{nodes: in.Nodes, partitions: max(in.Partitions, 0)}
	b.rule, b.quota = divide(in)
	evenOutMachines(in, b.rule, b.quota)
	if b.partitions == 0 {
		b.wanted = 0
	}
	b.load = make([]int, len(b.nodes))
	b.at = make([][]int, len(b.nodes))
	b.free = make([]int, len(b.base))
	for v, z := range b.zone {
		b.free[z] += b.quota[v]
	}
	b.extras = make([]int, b.partitions)
	b.places = make([]int, b.partitions*b.wanted)
	for i := range b.places {
		b.places[i] = nobody
	}
	if before := in.Previous; before.countPartitions() == b.partitions && b.partitions > 0 {
		b.hadWidth = min(before.Width, in.previousWanted())
		b.stoodWidth = before.Width - b.hadWidth
		for p := range b.partitions {
			row := before.Places[p*before.Width : (p+1)*before.Width]
			b.had = b.appendNumbers(b.had, row[:b.hadWidth])
			b.stood = b.appendNumbers(b.stood, row[b.hadWidth:])
		}
	}
	return b
}

// appendNumbers converts node IDs to node indexes and appends them. Unknown and duplicate nodes become the sentinel
// nobody.
func (b *board) appendNumbers(to []int, ids []uint32) []int {
	for i, id := range ids {
		v := findNode(b.nodes, id)
		if slices.Contains(ids[:i], id) {
			v = nobody
		}
		to = append(to, v)
	}
	return to
}

func (b *board) wantedPlaces(p int) []int { return b.places[p*b.wanted : (p+1)*b.wanted] }

func (b *board) wantedBefore(p int) []int { return b.had[p*b.hadWidth : (p+1)*b.hadWidth] }

func (b *board) sparesBefore(p int) []int { return b.stood[p*b.stoodWidth : (p+1)*b.stoodWidth] }

// shortfall returns how many replica slots node v is below its quota.
func (b *board) shortfall(v int) int { return max(0, b.quota[v]-b.load[v]) }

// hasShortfall reports whether any node is below its quota.
func (b *board) hasShortfall() bool {
	for _, lacks := range b.free {
		if lacks > 0 {
			return true
		}
	}
	return false
}

// countInZone counts the replica slots of partition p whose nodes are in zone z. It does not count the node given as
// without.
func (b *board) countInZone(p, z, without int) (n int) {
	for _, v := range b.wantedPlaces(p) {
		if v != nobody && v != without && b.zone[v] == z {
			n++
		}
	}
	return n
}

// zoneHasRoom reports whether zone z may have one more replica slot in partition p, once the node given as without has
// left the partition. If without is nobody, no node leaves.
func (b *board) zoneHasRoom(p, z, without int) bool {
	n := b.countInZone(p, z, without)
	if n < b.base[z] {
		return true
	}
	if n > b.base[z] || !b.open[z] {
		return false
	}
	extras := b.extras[p]
	if without != nobody {
		if left := b.zone[without]; b.countInZone(p, left, nobody) > b.base[left] {
			extras--
		}
	}
	return extras < b.extra
}

// movePlace moves a replica slot in partition p from one node to another. If from is nobody, it fills an empty slot. If
// to is nobody, the slot becomes empty.
func (b *board) movePlace(p, from, to int) {
	row := b.wantedPlaces(p)
	for i := range row {
		if row[i] == from {
			row[i] = to
			break
		}
	}
	if from != nobody {
		b.changeLoad(from, -1)
		b.at[from] = removeFirst(b.at[from], p)
	}
	if to != nobody {
		b.changeLoad(to, 1)
		b.at[to] = append(b.at[to], p)
	}
	b.extras[p] = 0
	for i, v := range row {
		// Count each zone only once: at the slot that takes it above its per-partition minimum (base).
		if v != nobody && b.countZoneIn(row[:i+1], b.zone[v]) == b.base[b.zone[v]]+1 {
			b.extras[p]++
		}
	}
}

func (b *board) countZoneIn(row []int, z int) (n int) {
	for _, v := range row {
		if v != nobody && b.zone[v] == z {
			n++
		}
	}
	return n
}

// changeLoad changes a node's number of replica slots, and how many slots its zone lacks.
func (b *board) changeLoad(v, by int) {
	b.free[b.zone[v]] -= b.shortfall(v)
	b.load[v] += by
	b.free[b.zone[v]] += b.shortfall(v)
}

// removeFirst removes the first x from list. The last item moves to its position.
func removeFirst(list []int, x int) []int {
	for i := range list {
		if list[i] == x {
			list[i] = list[len(list)-1]
			return list[:len(list)-1]
		}
	}
	return list
}

// keepPlaces retains the previous table's replica assignments, as far as the zone constraints allow. Nodes below their
// quota of slots go first, then the others, which give up their surplus later.
func (b *board) keepPlaces() {
	for _, beyond := range []bool{false, true} {
		for p := range b.partitions {
			for _, v := range b.wantedBefore(p) {
				if v == nobody || !beyond && b.load[v] >= b.quota[v] || slices.Contains(b.wantedPlaces(p), v) {
					continue
				}
				if b.zoneHasRoom(p, b.zone[v], nobody) {
					b.movePlace(p, nobody, v)
				}
			}
		}
	}
}
