// Package parity defines the format of parity blocks, and computes the shards of a stripe from each other.
// It does no I/O.
//
// A stripe of the code k+m has k data blocks at the positions 0 to k-1, and m parity blocks after them. The shard of a
// data block is the zstd frames of its file. The shard of a parity block is its plain (uncompressed) bytes: a header
// that describes the whole stripe, and Reed-Solomon parity over the frames.
//
// An [Encoder] and a [Decoder] take shards one at a time, in any order, and keep none. So they need memory for
// m shards, not for k, and a caller can replace a shard that it cannot get by any other. A [Shortcut] is faster if
// all shards are good. A [Part] computes a range of a shard.
//
// A form is the digest that identifies the frames of a data block. Format 2 derives that of an uncompressed frame from
// the block's hash ([RawForm]). Nodes compute a linear checksum of each new shard with a [Checksummer], and the leader
// calls [Verify] on them, so parity is checked without reading it again.
//
// Invariants, by name:
//   - The form (the checksum of a data shard's zstd frames) decides: a Decoder accepts and returns only data shards
//     that match the form in the parity header, and a Shortcut returns no others. Checking the hashes of blocks is the
//     caller's job.
//   - Deterministic encoding: the same stripe always has the same parity, on every machine and in every release.
package parity
