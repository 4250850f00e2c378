// Package placement computes which nodes hold the copies of which blocks. Blocks are divided into partitions by their
// hashes. The result is a table that lists the nodes of each partition: first the target nodes, one for each copy, and
// then some spares. Each entry in the table is a slot, and those of target nodes are replica slots. Identifiers say
// "place" for slot and "wanted" for target.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The table is computed from the nodes that may hold blocks and from the previous table.
// The state machine calls [Compute] on every replica when it changes the layout, and all
// replicas must get the same table. So the package is pure, and an algorithm
// must never change its results. A different algorithm gets another number.
//
// Algorithm 1 has four steps. R is the replication factor, the number of copies of a block.
//
//  1. Zones (zones.go). The R replica slots of each partition are divided evenly among the zones. The numbers of slots
//     in two zones differ by one at most, as far as the zones have enough nodes.
//  2. Quotas (quota.go). Each node's quota is its number of replica slots in the whole table. It is in proportion to
//     the node's weight. But a node can have only one slot in each partition, and a zone only the slots from step 1.
//     Quotas are rounded by Webster's method. So when a node is added or removed, rounding changes no other quota.
//  3. Slots (board.go, place.go, search.go). Every replica slot of the previous table stays if it can. Then nodes above
//     their quota give slots to nodes below theirs, which also fill the empty slots. Most slots move directly, and the
//     last ones along chains of exchanges. In the end, each node has exactly its quota. No other allowed table with
//     these quotas moves fewer slots.
//  4. Order and spares (order.go, spares.go). Readers, and nodes that copy blocks, prefer the first node of a
//     partition. So each node is listed first in 1/R of its partitions. Spares come from the zones that the partition
//     uses least.
//
// Algorithm 2 (capacity.go) computes the node quotas before the zone limits. Quotas are proportional to the weights, as
// far as the table still meets its [Goal]. Then each zone's slots are divided evenly among the partitions.
//
// If nodes name their machines, both algorithms keep the copies that a zone has of a block on different machines
// (machines.go). They even out the quotas of machines of similar size, and exchange slots within each zone after step 3.
//
// When several nodes are equally good, a hash of partition and node decides. So the partitions of one node share their
// other replica slots with as many nodes as possible. If the node is lost, many nodes help to restore its copies.
//
// Invariants by name:
//
//   - Legal. The slots of a partition are distinct nodes of the input, and its replica slots are divided among the
//     zones as the algorithm says.
//   - Monotonic. With algorithm 2, adding a node never lowers usable capacity, unless the table gains a replica slot by
//     it, or begins to survive the loss of a zone, or the quotas of machines are evened out. For
//     copies, that holds up to the rounding of one slot, and if the
//     previous quotas guaranteed Goal.FewestZones.
//   - Balanced. Each node has exactly its quota of replica slots.
//   - Spread. A machine with n replica slots has at most n/Partitions of them in one partition, rounded up.
//   - Least. No legal table with the same quotas moves fewer replica slots, apart from the exchanges between machines.
//     Without a change of the input, nothing moves.
//   - Deterministic. The package uses only integers, no map, and no order that depends on
//     chance.
//
// docs/internals/placement.md explains why step 3 always succeeds. It also has
// measurements and compares other methods.
package placement
