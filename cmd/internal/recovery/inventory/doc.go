// Package inventory lists the blocks that blockservers have, and compares them with the
// records of the log.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A [Source] is a running blockserver, or the data folders of one that is not running.
// [Compare] reads the records of the log and the inventories of all sources side by side,
// in the order of hashes, so its memory does not grow with their number. Package backup
// uses it to find what restored metadata lacks. [Gaps] finds out which of the missing blocks
// can be computed from stripes, also from parity that the log does not know. [VerifyCluster] and
// [Salvage] do this work for a running cluster.
//
// Invariant: reading changes nothing, except that a corrupt file may be quarantined, as after any read.
// Only Salvage stores blocks, and only VerifyCluster reports bad shards to the leader.
package inventory
