package placement

import (
	"cmp"
	"slices"
)

// fillPlaces gives every node its quota and every partition its replica slots. It moves as few slots as possible
// compared with the previous table.
func (b *board) fillPlaces() {
	s := newSearch(b)
	if b.hasLeftOutNode() {
		for s.carryOutChains(0) {
		}
	}
	b.fillDirectly()
	s.carryOutAll()
}

// hasLeftOutNode reports whether a node has lost a replica slot that it had in the previous table. Only then can an
// empty slot be filled without moving data.
func (b *board) hasLeftOutNode() bool {
	for p := range b.partitions {
		for _, v := range b.wantedBefore(p) {
			if v != nobody && !slices.Contains(b.wantedPlaces(p), v) {
				return true
			}
		}
	}
	return false
}

// fillDirectly gives each empty replica slot, and each slot of a node above its quota, to a node below its quota that
// may have it. It takes the partitions in an order by hash, so that the moved slots are spread over all of them. Each
// slot moves once, which is the least possible. For a few slots there is no such node. They are left for the search
// (carryOutAll).
func (b *board) fillDirectly() {
	order := make([]int, b.partitions)
	for p := range order {
		order[p] = p
	}
	slices.SortFunc(order, func(p, q int) int {
		return cmp.Or(cmp.Compare(hashPartition(saltOrder, p, 0), hashPartition(saltOrder, q, 0)), cmp.Compare(p, q))
	})
	d := newDirect(b)
	for turn, p := range order {
		for slot := range b.wanted {
			v := b.wantedPlaces(p)[slot]
			if v != nobody && b.load[v] <= b.quota[v] {
				continue
			}
			if to := d.pickReceiver(p, v, slot, b.partitions-turn); to != nobody {
				b.movePlace(p, v, to)
			}
		}
	}
}

// direct chooses the nodes that receive replica slots in fillDirectly.
type direct struct {
	*board
	members [][]int // nodes of each zone
	heavy   []int   // nodes with places in most partitions, which may run out of partitions
	allowed []int   // scratch: zones
	// stand and lacking describe the partition in which a node gives its replica slot away. For each zone, stand is how
	// many nodes of the partition are in the zone, and lacking is how many slots these nodes need to reach their
	// quotas. All are zero between two calls of pickReceiver.
	stand, lacking []int
}

func newDirect(b *board) *direct {
	d := &direct{board: b, members: make([][]int, len(b.base)), stand: make([]int, len(b.base)), lacking: make([]int, len(b.base))}
	for v, z := range b.zone {
		d.members[z] = append(d.members[z], v)
		if 2*b.quota[v] > b.partitions {
			d.heavy = append(d.heavy, v)
		}
	}
	return d
}

// pickReceiver chooses the node that takes over the replica slot of node from in partition p. It prefers a spare of the
// previous table, which may already have copies. Next it takes a node that needs a slot in every remaining partition to
// reach its quota; the argument left is the number of those partitions. Otherwise it picks pseudo-randomly, by a hash
// of the partition and the slot index, weighting each node by how far it is below its quota.
func (d *direct) pickReceiver(p, from, slot, left int) int {
	for _, v := range d.sparesBefore(p) {
		if v != nobody && d.canTake(p, from, v) {
			return v
		}
	}
	for _, v := range d.heavy {
		if d.shortfall(v) >= left && d.canTake(p, from, v) {
			return v
		}
	}
	d.tallyZones(p, from, 1)
	to := nobody
	if total := d.findAllowedZones(p, from); total > 0 {
		to = d.drawReceiver(p, int(hashPartition(saltPlace, p, uint32(slot))%uint64(total)))
	}
	d.tallyZones(p, from, -1)
	return to
}

// tallyZones adds the nodes of partition p to the sums of their zones, stand and lacking. If by is -1, it subtracts
// them again. Node from gives its replica slot away, so stand does not count it.
func (d *direct) tallyZones(p, from, by int) {
	for _, v := range d.wantedPlaces(p) {
		if v == nobody {
			continue
		}
		d.lacking[d.zone[v]] += by * d.shortfall(v)
		if v != from {
			d.stand[d.zone[v]] += by
		}
	}
}

// findAllowedZones finds the zones that may take the replica slot of node from in partition p and have nodes outside
// the partition that are below their quotas. It returns how many slots all these nodes need to reach their quotas. It
// applies the rule of zoneHasRoom to all zones at once.
func (d *direct) findAllowedZones(p, from int) (total int) {
	d.allowed = d.allowed[:0]
	extras := d.extras[p]
	if from != nobody && d.countInZone(p, d.zone[from], nobody) > d.base[d.zone[from]] {
		extras--
	}
	for z, free := range d.free {
		if free == 0 || d.stand[z] > d.base[z] || d.stand[z] == d.base[z] && (!d.open[z] || extras >= d.extra) {
			continue
		}
		if lacks := free - d.lacking[z]; lacks > 0 {
			d.allowed = append(d.allowed, z)
			total += lacks
		}
	}
	return total
}

// canTake reports whether v is below its quota and may take the replica slot of from in partition p.
func (d *direct) canTake(p, from, v int) bool {
	return d.shortfall(v) > 0 && !slices.Contains(d.wantedPlaces(p), v) && d.zoneHasRoom(p, d.zone[v], from)
}

// drawReceiver chooses a node as in a lottery. Each node of the allowed zones that is not in partition p has one ticket
// for each replica slot that it needs to reach its quota. drawReceiver returns the node with the given ticket number.
func (d *direct) drawReceiver(p, ticket int) int {
	for _, z := range d.allowed {
		lacks := d.free[z] - d.lacking[z]
		if ticket >= lacks {
			ticket -= lacks
			continue
		}
		for _, v := range d.members[z] {
			if slices.Contains(d.wantedPlaces(p), v) {
				continue
			}
			if ticket < d.shortfall(v) {
				return v
			}
			ticket -= d.shortfall(v)
		}
	}
	return nobody
}

// Salts make the hashes for different purposes independent.
const (
	saltOrder uint64 = iota + 1
	saltPlace
	saltRank
	saltExchange
)

// hashPartition returns a hash of a partition and a number. It is the finalizer of
// SplitMix64 (Steele, Lea, Flood: Fast splittable pseudorandom number generators, 2014).
func hashPartition(salt uint64, p int, number uint32) uint64 {
	x := salt<<56 ^ uint64(p)<<32 ^ uint64(number)
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
