// Package table has two ordered tables that can store the metadata state: [Pebble] on disk,
// and [Memory] for tests and simulation. Both implement state.Table, and package tabletest
// runs the same tests on both.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// Keys are byte strings in byte order. Write is atomic: a reader sees either the whole
// batch or none of it. Scan reads the keys in [lower, upper). An empty upper means no
// limit. A View is a snapshot that never changes. It is cheap to take and to keep.
//
// A Write need not be durable. The Raft log serves as the write-ahead log, and every batch
// stores the index of the log entry that was applied last, from where replay continues.
// Pebble makes these promises: after a crash, the table holds the first batches up to some
// point, each complete. Sync and Checkpoint make durable what was written before. After a
// failed write, the table no longer responds.
//
// Invariants:
//
//   - *prefix*: after a crash, the batches that remain are the first ones that were
//     written, without a gap.
//   - *moment*: a View never changes.
//   - *poison*: after the first failure of the disk, every method fails. OnFatal is called
//     once.
//   - *no new database by accident*: only Create makes a new database. An empty folder
//     without it is an error, not an empty state.
package table
