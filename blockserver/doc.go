// Package blockserver runs a node that stores blocks and carries out the leader's orders.
// It connects a store to HTTP and registers the node with the metaservers.
//
// A node listens and serves reads as soon as it starts: blocks are named by their hash, so a client can check them
// without asking the leader. Meanwhile the node registers, asking each metaserver in turn until one accepts it. It
// acknowledges writes and touches (reuse of stored blocks) only after its Register entry in the Raft log is applied
// (reclamation.md, Register). If an order from the leader names a later node incarnation or recovery generation than
// the node registered with, the metaservers would ignore the node's acknowledgements, so it registers again. If its
// identity is refused, the node stops, and [Server.Wait] returns why.
//
// The HTTP requests (docs/reference/http-api.md) are made for programs and for curl alike:
//
//	PUT  /v1/blocks/{hash}   store bytes under the hash that the sender says
//	POST /v1/blocks          store bytes under the hash that the server finds
//	GET, HEAD /v1/blocks/{hash}
//	POST /v1/touch           raise the versions of many blocks
//	GET  /v1/inventory       what is here, in pages, in hash order
//	POST /v1/disk/forget     a missing disk will not return
//	POST /v1/new-certificate get a certificate for a new key
//	POST /v1/disk/drain      move the blocks of a working disk to the other disks
//	POST /v1/scrub           start, pause, resume or pace the verifying of all files
//	GET, PUT /v1/metadata/0  which blocks are a backup of the metadata; also 1, 2
//	GET  /v1/status, /healthz, /readyz, /metrics
//
// There is no DELETE request: a block file is deleted only on an order from the leader, which says which versions of
// the file it applies to.
//
// A client that accepts zstd gets the frames as they are stored, unless they need a larger window than every decoder
// supports (protocol.MaxZstdWindow). The node checks only their headers; the client verifies the decoded bytes against
// the hash. Other clients get uncompressed bytes, which the node verifies first.
//
// The entity tag of a block is its hash. If-Match and If-None-Match work on every request
// for a block, so a PUT with If-None-Match: * stores a block only if it is absent.
//
// Invariants, by name:
//   - No write is acknowledged before registration: until the node has registered, PUT, POST and touch fail with
//     not-registered.
//   - Verified before the first byte: uncompressed bytes are sent only after the whole block was checked against its
//     hash. A copy that fails is quarantined first.
//   - Bounded in flight: every block in memory counts against one limit (Config.MaxMemory) and any [SharedMemory],
//     from before it is read until after it is written. At the limit the response is busy, at
//     once.
//   - Full early: a disk above its high watermark refuses new blocks with the error full (507) until it is below its
//     low watermark. If the request names the hash, it is refused before its body is read. Copies that the leader
//     orders may use some more space.
//   - Survives a disk: a node with a missing or failed disk registers without it, as long
//     as another disk works. [Run] also drops one that hangs, and takes one that arrives.
//   - A degraded read only reads: when the SDK asks for an erasure-coded block that the node lacks, the node fetches or
//     reconstructs it, and stores nothing. It responds with not-found only if the leader confirms that, and with busy
//     if it cannot tell.
//   - One spelling: the path of a block has 64 lower-case hexadecimal digits; any other form
//     is refused.
//
// This package serves Ashlar's own servers. It is not a supported API for other programs.
package blockserver
