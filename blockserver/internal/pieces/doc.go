// Package pieces fetches the shards of a stripe from other nodes, and computes parity or a missing block from them.
// It serves parity computations, rebuilds and degraded reads. It stores nothing.
//
// A [Fetcher] asks in two rounds. In the first, it gives up on a node that sends nothing for a short time, and skips
// nodes that have done so recently. Only if that is not enough does it wait for them. So a node that hangs delays one
// read, not all, and a node that is only slow fails none.
//
// A block is first computed from k shards that are not verified, because the result's hash or form (the checksum of its
// stored encoding) validates them. Only if that fails are they fetched again, and verified one by one. If good shards
// give a wrong block, other parity is tried.
//
// The first read of a range reconstructs the whole block, and keeps its index in [Indexes]. Later reads fetch only the
// same range of k shards, and verify the result with that index.
//
// Invariants, by name:
//   - Only own files: each request sets protocol.HeaderOwnFile, which asks for the node's local copy only. So a request
//     between servers never triggers another reconstruction.
//   - Copies first: a block is reconstructed only if no copy can be fetched quickly, because reconstruction reads k
//     shards.
//   - Absent only by proof: the error is NotFound only if the responses of nodes show that neither a copy nor k shards
//     exist. A timeout is Unavailable, and Busy is about this node's memory.
package pieces
