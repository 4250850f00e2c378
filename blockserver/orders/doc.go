// Package orders carries out the orders that the metaservers' leader sends to a blockserver: to copy, delete or verify
// a block, to compute the parity of a new stripe, or to create one of its shards. Each order gets one response.
//
// Orders are idempotent. A copy order for a block that is already stored only raises the file's version stamp, and a
// repeated delete order succeeds again. Each batch has a time limit (its slice). Orders that have not started by then
// are returned to the leader, so a slow disk gets fewer orders and the node needs no queue. An order that fails changes
// nothing, and its response has the kind of the error.
//
// An order that fetches bytes goes on for as long as they arrive, even after its batch (transfer.go). The slower the
// link is, the fewer of them run at once.
//
// While client load is high, copies, parity computations and shard writes are throttled (package yield), if the leader
// allows that. They run after the other orders of their batch. On a thin link, any client load is enough to make them
// pause for half of the time.
//
// Invariants, by name:
//   - Lower is refused: the node remembers the highest recovery generation (raised by a restore) and Raft term of any
//     batch of orders. A batch with lower ones is refused as a whole. Before the first order of a new generation runs,
//     the generation is stored durably, the deletes of earlier batches have ended, and the unstarted orders of those
//     batches are returned to their sender.
//   - Verified before visible: fetched bytes stay in memory until their hash is the one
//     that was ordered; only then are they stored (reclamation.md, Rules of a block
//     server). A fetch holds no lock.
//   - Absent before lost: the response is Lost only if there is no good file, and a bad one
//     is durably in quarantine. Any error except "absent" and "quarantined" is a failure:
//     neither a loss nor an acknowledgement.
//   - The stored encoding stays: an order to create a shard stores only zstd frames that match the encoding checksum
//     (form) in the order, and never replaces an intact file. An acknowledgement includes that checksum only after the
//     file was read.
//
// This package serves Ashlar's own servers. It is not a supported API for other programs.
package orders
