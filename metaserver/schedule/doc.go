// Package schedule plans the leader's background work on blocks: which orders it sends to
// which node, and which commands it proposes to the log. Its inputs are the replicated
// state and an [Observation], which says what the leader sees at the moment. [NextPlan]
// returns a [Plan] and changes nothing itself. Package dispatch carries the plans out, a
// dry run prints them, and the simulation runs thousands of them from one seed.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// There is no separate queue of work. The state has an index of the work that each block record implies
// (state.ListDueWork), divided into classes, and each class into independent lanes. NextPlan reads the beginning of
// this index each time. Observation.InFlight lists the orders that were sent and have had no effect yet. If an order
// never has an effect, this leader or the next one plans it again. So it does no harm to lose a plan.
//
// The classes of work are:
//
//   - redundancy: a live block has fewer recorded copies than its replication factor. A node without a copy is ordered
//     to copy the block. Blocks with the fewest copies come first. Those with three or more alternate with rebalancing
//     work (the class move).
//   - move: a rebalancing scan (sweep) has found misplaced copies. The target nodes are ordered to copy the block. When
//     all of them have confirmed copies, the copies elsewhere are dropped. The scan also advances, unless too many
//     blocks already wait to move. A drain does not wait for a full node if another can take the copy, and the
//     replacement of a lost copy does not wait for an unreachable one either.
//   - delete: a node has not yet acknowledged deleting a copy. Deletes have their own share of a node's concurrency
//     limit, so deletes and copies do not delay each other. If the block needs the dropped file again, the file is
//     reinstated as a copy instead.
//   - condemn: a block is unreferenced and its grace period is over, or space is short (space.go). A command marks it
//     for deletion.
//     If the newest backup of the metadata may name it, the plan asks for another backup first.
//   - reap: all nodes have deleted a garbage-collected block, and a command deletes its record. The command also raises
//     the reap watermark W, the version below which orphaned files may be deleted. It may be proposed for that purpose
//     alone.
//
// Buckets with an erasure code add four classes (docs/internals/stripes.md):
//
//   - code: a block is due for erasure coding. With k-1 others of its size it goes into a parity computation, whose
//     result creates a stripe. Blocks that cannot fill a stripe stay replicated.
//   - seal: a stripe is under construction, and its nodes create their shards. It is finalized (sealed) once the newest
//     metadata backup includes the shards, or dissolved if it cannot be completed.
//   - rebuild: a stripe lacks shards. This class and redundancy serve the least redundant data first.
//     A shard that only has to move is work of the class move.
//   - recode: a stripe has unreferenced blocks. Its other blocks join new stripes, or are replicated again. Then the
//     stripe is dissolved.
//
// Each plan also clears removed nodes from a bounded batch of block records.
//
// [InterpretAnswers] turns the nodes' responses to orders into commands: what was deleted,
// copied or lost. Failed work is retried with a growing backoff, whose
// jitter comes from the observation. [CompareInventory] compares a page of a node's
// inventory with the records (reclamation.md, Stray); with a [Section], all nodes share one scan.
// [PlanVerification] makes orders to check copies that may be bad.
//
// Invariants:
//
//   - Safe whatever is observed. A delete order's version is at or below the block's floor, the version below which the
//     log allows its files to be deleted. A copy order carries the version of the metadata that was read. A wrong
//     clock, observation or response costs time, never data.
//   - Moves keep zones. Data that survives the loss of any one zone still does after each move, in whichever sequence
//     the orders end, unless the layout itself does not survive it.
//   - Clients keep space. A nearly full node gets only what has lost its redundancy, and what frees the space of
//     deleted blocks (reserve.go).
//   - Add before dropping. A change of redundancy never takes a block below the lower of its old and new redundancy
//     (conversions.go).
//   - One at a time. No order is planned for a block on a node while another order for the
//     same block and node is in flight.
//   - Flow control. No node gets more orders than its free slots or than the settings allow. A
//     node that does not respond gets no orders and does not delay other nodes.
//   - New work before retries. Within a work queue (lane), work that has never failed comes first.
//   - Bounded. There are named limits (Limits) for the rows that a plan reads, its orders,
//     its commands and their items. If a plan reads only rows that cannot proceed, a cursor
//     lets the next plan continue after them. So blocked work does not hide other work.
//   - Spread. A long backlog is read a few work items from each hash partition at a time, so all nodes get work.
//   - Explained. Plan.Waiting counts the work that cannot be done now, with the reason.
//
// The package is pure: it has no I/O, clock, goroutine, lock, global variable or
// randomness, and it never iterates over a map. The same state and observation give the
// same plan.
package schedule
