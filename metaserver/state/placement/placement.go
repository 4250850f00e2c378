package placement

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Node is a node that may hold blocks: a member that is not away.
type Node struct {
	ID uint32
	// Zone is the name of the node's zone. Nodes of one zone are expected to fail together.
	Zone string
	// Machine names the machine within the zone. If it is empty, the node shares its machine with no other.
	Machine string
	// Weight is the node's capacity. Any unit will do if all nodes have the same. It is
	// above 0.
	Weight uint64
}

// Table lists the nodes of every partition. Those of partition p are Places[p*Width:(p+1)*Width], best first: the
// target nodes, then the spares.
type Table struct {
	Width  int
	Places []uint32
}

// Input holds everything that a table depends on.
type Input struct {
	// Nodes are sorted by ID. IDs are distinct and above 0.
	Nodes []Node
	// The replication factor (R, redundancy in names) is the number of replica slots in each partition, and Spares the
	// number of slots after them. With too few nodes there are fewer of both.
	Redundancy, Spares int
	Partitions         int
	// Previous is the current table, which the new one replaces. It is ignored if it is
	// empty or has another number of partitions.
	Previous Table
	// PreviousRedundancy is the number of replica slots in each partition of Previous. 0 means the same as Redundancy.
	PreviousRedundancy int
	// Goal, if set, selects the placement algorithm that maximizes usable capacity (algorithm 2). Otherwise algorithm 1
	// spreads copies evenly over the zones.
	Goal *Goal
}

// Compute returns the table for an input (see the package comment). The same
// input gives the same table on every replica and in every build.
func Compute(in Input) Table {
	b := newBoard(in)
	if b.wanted == 0 {
		return Table{}
	}
	b.keepPlaces()
	b.fillPlaces()
	b.spreadOverMachines()
	width := min(len(in.Nodes), b.wanted+max(in.Spares, 0))
	out := Table{Width: width, Places: make([]uint32, 0, width*in.Partitions)}
	firsts := b.chooseFirsts()
	spares := b.chooseSpares(width-b.wanted, in.Goal != nil && len(in.Nodes) >= scatterFrom)
	for p := range in.Partitions {
		for _, v := range b.orderedPlaces(p, firsts[p]) {
			out.Places = append(out.Places, b.nodes[v].ID)
		}
		for _, v := range spares[p*(width-b.wanted) : (p+1)*(width-b.wanted)] {
			out.Places = append(out.Places, b.nodes[v].ID)
		}
	}
	return out
}

// Digest returns a hash that identifies a table: BLAKE3-256 of the width and the slots, each as 32 bits, big endian.
func Digest(t Table) [32]byte {
	plain := binary.BigEndian.AppendUint32(make([]byte, 0, 4+4*len(t.Places)), uint32(t.Width))
	for _, id := range t.Places {
		plain = binary.BigEndian.AppendUint32(plain, id)
	}
	return protocol.HashOf(plain)
}

// Quotas returns how many replica slots each node gets, in the order of Input.Nodes. They depend only on the nodes, the
// replication factor and the goal, not on the previous table.
func Quotas(in Input) []int {
	r, quotas := divide(in)
	evenOutMachines(in, r, quotas)
	return quotas
}

// CountMoved compares two tables. It counts the replica slots whose node was not a target of the same partition before.
// Both tables have the same replication factor.
func CountMoved(before, after Table, redundancy int) int {
	return countMovedPlaces(before, redundancy, after, redundancy)
}

// CountMovedFrom does the same as CountMoved for the input's previous table. That table may
// have had another replication factor.
func CountMovedFrom(in Input, after Table) int {
	return countMovedPlaces(in.Previous, in.previousWanted(), after, in.Redundancy)
}

func countMovedPlaces(before Table, wantedBefore int, after Table, wantedAfter int) (moved int) {
	for p := range after.countPartitions() {
		was := before.wantedPlaces(p, wantedBefore)
		for _, id := range after.wantedPlaces(p, wantedAfter) {
			if !slices.Contains(was, id) {
				moved++
			}
		}
	}
	return moved
}

// LeastMoves returns a lower bound on the replica slots that any table for this input moves: the slots that nodes gain
// to reach their quotas. Because of the zones, the real number can be higher.
func LeastMoves(in Input) int {
	held := make([]int, len(in.Nodes))
	if in.Previous.countPartitions() == in.Partitions {
		for p := range in.Partitions {
			for _, id := range in.Previous.wantedPlaces(p, in.previousWanted()) {
				if v := findNode(in.Nodes, id); v >= 0 {
					held[v]++
				}
			}
		}
	}
	least := 0
	for v, quota := range Quotas(in) {
		least += max(0, quota-held[v])
	}
	return least
}

func (in Input) previousWanted() int {
	if in.PreviousRedundancy > 0 {
		return in.PreviousRedundancy
	}
	return in.Redundancy
}

// countPartitions returns the number of partitions of t, or 0 if t is not a valid table.
func (t Table) countPartitions() int {
	if t.Width <= 0 || len(t.Places)%t.Width != 0 {
		return 0
	}
	return len(t.Places) / t.Width
}

// wantedPlaces returns the target nodes of partition p, or nil if t has no such partition.
func (t Table) wantedPlaces(p, redundancy int) []uint32 {
	if p >= t.countPartitions() {
		return nil
	}
	return t.Places[p*t.Width : p*t.Width+max(0, min(t.Width, redundancy))]
}

// findNode returns the index of the node with this ID, or -1.
func findNode(nodes []Node, id uint32) int {
	low, high := 0, len(nodes)
	for low < high {
		if middle := (low + high) / 2; nodes[middle].ID < id {
			low = middle + 1
		} else {
			high = middle
		}
	}
	if low < len(nodes) && nodes[low].ID == id {
		return low
	}
	return -1
}
