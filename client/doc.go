// Package client is Ashlar's SDK. It stores objects by bucket and name, as deduplicated,
// content-addressed blocks.
//
// [Open] finds a metaserver and returns a [Client], which from then on talks only to that
// server's cluster. A Client is safe for concurrent use; open one and keep it.
//
// [Client.Put] cuts a stream into blocks, then hashes and compresses them. It asks the metaservers which blocks the
// cluster already has, and uploads only the others. It sends each block to several blockservers at once: as many as the
// bucket wants copies ([Client.SetBucket]). When a quorum has acknowledged every block, Put commits the name. These
// steps overlap, and Config.MemoryBudget limits their memory; with Config.MaxMemoryBudget, the limit follows the
// cluster's disks. In a bucket with Bucket.CodeWrites, gateways and operators send most blocks once, with parity, and
// the commit carries their stripes.
//
// [Client.Get] returns a [Reader] that reads ahead. It reads each block from the best copy, sends a hedged request when
// the first is slow, and tries the next copy after any failure.
//
// For code that expects the standard library's interfaces, a Reader has [Reader.Seek] and
// [Reader.ReadAt], [Client.NewWriter] is Put as an io.WriteCloser, and [Client.FS] shows a
// bucket as an fs.FS.
//
// Errors have kinds: use errors.Is(err, client.ErrNotFound) and so on. fs.ErrNotExist works too.
//
// Invariants, by name:
//
//   - Verified. Every returned byte was checked against the hash of its block, and
//     truncated data always comes with an error.
//   - Exactly once. A change takes effect once or not at all, across retries and leader
//     changes. If the client can no longer tell which, it returns ErrUnknownOutcome and
//     never repeats the change by itself.
//   - Committed means stored. Put succeeds only after the metaservers have counted a quorum of durable copies of every
//     block: the cluster's quorum, or the bucket's replication factor where that is lower. For a block in a stripe,
//     they have counted all its shards.
//   - Bounded. Puts and read-ahead stay within the memory budget, and erasure-coded writes within a separate one,
//     whatever the size of the objects and the number of calls. Beyond the budget, each Reader holds at most two blocks
//     plus those that ReadAt caches, and each Writer holds one. Every retry has a named limit.
package client
