// Package snapshots is raft's SnapshotStore: a folder of Pebble checkpoints.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A snapshot of this member's own state costs only hard links, whatever its size. The
// applier makes a checkpoint in the store's folder, and [Sink.AddCheckpoint] renames it. A
// leader's snapshot comes as a stream (package bundle), which the Sink unpacks and verifies
// as it arrives. Either way, Close writes meta.json and renames the finished folder to its
// id, which is the commit point. Open makes a stream of a snapshot only when somebody has
// to install it. If that stream breaks, the receiver keeps the tables that it has verified, and the next one leaves them
// out (resume.go).
//
// Invariants:
//   - *whole*: a folder named with a snapshot id is complete and durable. Unfinished folders are deleted at the next
//     start.
//   - *kept is verified*: a kept table has matched the stream's hash and its own checksums, and is synced.
//   - *never opened*: a checkpoint's files are linked, copied or streamed, and never
//     written.
//   - *read to the end*: a snapshot that is being read stays on disk until the reader is closed, even beyond the limit
//     of [Keep] snapshots.
package snapshots
