// Package dispatch does the work that only the leader does, apart from serving requests.
// It has blocks copied, verified and deleted as the state requires.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// When a replica becomes leader, [Dispatcher.Run] starts with an empty memory. When it
// loses leadership, that memory is dropped. Nothing is queued here. Each loop reads the
// state, asks a pure function what to do, sends or proposes that, and reads the state
// again. So nothing is lost if a leader dies in the middle. Two leaders that do the same
// work do no harm: each command carries the facts that it was decided on, and apply checks
// them.
//
// An order is a request to a blockserver to copy, rebuild, verify or delete a block or shard.
//
// The loops that change objects:
//
//   - unreference.go decrements the reference counts of the blocks of deleted or replaced
//     objects, in commands of bounded size (reclamation.md, Unreference).
//   - trash.go permanently deletes objects whose time in the trash has expired.
//   - past.go discards object history that neither the trash nor a snapshot needs.
//   - schedules.go takes and prunes scheduled snapshots.
//   - deleteprefix.go deletes all objects with a prefix, in throttled steps. It pauses while
//     the backlog of references to release is too long.
//   - copyprefix.go copies or moves all objects with a prefix in the same way. A job that
//     needs more copies of its blocks is retried when the leader has made some, and periodically.
//   - lifecycle.go scans the buckets that have lifecycle rules, and proposes expirations.
//   - convert.go converts existing objects to the erasure code of their bucket.
//   - usage.go backfills the buckets' usage counters with the objects that were stored before feature level 3.
//   - feeds.go deletes expired events from change feeds. Package notify sends events to webhooks.
//
// The loops that manage blockservers:
//
//   - pings.go checks whether each blockserver responds. The results stay in memory; package
//     health derives changes of a node's state from them. A node that takes no copies counts as unreachable too (work.go).
//   - rounds.go asks package schedule for a plan, sends each node its block operations (send.go), and proposes their
//     results and the plan's own Raft commands. A round begins after an event, when a retry is due, or periodically.
//     Only some rounds plan erasure coding (codingpace.go) or scan block records (recordsteps.go).
//   - risk.go counts under-replicated blocks while a node is unreachable or lacks a disk.
//   - walks.go compares each node's listing of block files with the metadata. A node that may have lost files is
//     scanned at once, and its copies count towards redundancy again when all are confirmed. All nodes share one scan
//     of the block records (passes.go).
//
// The other loops:
//
//   - sessions.go closes idle client sessions. evict.go closes them earlier near the limit, so
//     that one client cannot keep others from writing.
//   - holds.go expires the holds with which vanished clients have pinned blocks.
//   - time.go records elapsed time in the log while a deadline depends on it.
//   - digests.go makes all replicas compare their state digests with the majority's.
//   - levels.go raises the feature level once every metaserver supports the new one.
//
// Lifecycle rules, conversions, backups and orders are throttled under client load (yield.go).
// [Backups] signals when garbage collection waits for a new backup of the metadata.
// Package nodememory holds the leader's in-memory state for each node.
//
// Invariants:
//
//   - In-memory state is discarded when leadership ends.
//   - Clocks only decide when work is attempted. The state machine validates every proposal against the replicated
//     state.
//   - A slow node delays no other one: each has at most one ping, one batch of orders and
//     one inventory scan in progress.
//   - The leader stops tracking a blockserver operation (order) when its batch fails, or shortly after its response. If
//     the metadata still calls for the operation, it is planned and sent again. Only the Raft log records that work is
//     done.
//   - After a rollback of the metadata is detected, nothing is planned, sent or proposed until an operator starts a new
//     recovery generation. The server logs this once.
//   - An operation's result or a page of a file listing is accepted only from the node that was asked.
package dispatch
