// Package blocks moves blocks between a client and the blockservers.
//
// A [Fleet] is the client's view of the blockservers. The layout says where a block
// belongs; recent failures and latency say which node to ask first, and which to avoid (slow.go).
//
//   - [Fleet.Need] returns how many copies the blocks of a bucket should have, and how
//     many a commit waits for.
//   - [Fleet.Store] uploads a compressed block to all its replica nodes at once and returns when a quorum has
//     acknowledged it. The other uploads finish in the background.
//   - [Fleet.StoreStripe] sends each shard of a stripe to one node, and needs all of them.
//   - [Fleet.Fetch] reads a block from its best copy. It sends a hedged request when the first is slow, or silent if it
//     is distant (distance.go), and tries the next copy after any failure.
//   - [Fleet.Prepare] asks which blocks need no upload. Many callers share one request.
//   - [Fleet.ClaimStored] avoids uploading blocks that nodes already store although no object references them.
//
// One copy of a large block is warm: reads prefer it, and it stays in the page cache while such copies are read (warm.go).
//
// Blocks go to and from the nodes of this process without a socket (package inprocess).
//
// A background queue sends reports to the leader: claims (acknowledgements of stored
// blocks) that arrived after their commit, and copies that are missing or corrupt.
//
// Invariants, by name:
//
//   - Verified. Fetch returns only bytes that were checked against their hash.
//   - Named claims. A write acknowledgement (claim) is accepted only if it names the hash that was sent and the node
//     that was addressed.
//   - Bounded. Decoding never allocates more than the size of the block. Callers account for the buffers. Background
//     uploads have their own memory budget; beyond it, Store waits for them. Background queues are limited; when full,
//     they drop reports and never block. The settings of at most MaxNeeds buckets are cached.
//   - One link. The bytes in flight in each direction are limited to what the link can carry.
//     The limit follows from how long transfers take. On a slow link, few transfers run at
//     once, and each of them finishes.
//   - Short queues. A disk gets a limited number of bytes at once, and fewer while its node is busy. Further uploads
//     wait in the client (nodewindow.go).
//   - Needs are hints. A client's view of a bucket's settings may be stale. The metaservers check the number of copies
//     at the commit; after a refusal the client asks for the settings again.
//   - Fail fast only on what is known. Store gives up before its retry deadline only if the cluster has fully started
//     and a freshly fetched placement layout has too few nodes, or too few with free space (shortage.go).
//   - Lost means lost. DataLost is returned only when every copy is known to be missing
//     or corrupt. If a copy cannot be asked, the error is Unavailable.
package blocks
