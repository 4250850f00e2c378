// Package soak looks for the faults of age: rows and files that nothing removes, memory that creeps, and queues that
// fall behind. `make soak` runs it.
//
// Three `ashlar server` machines and a second site serve backups, a build cache, a coded archive and documents with
// snapshots and a webhook, all at once. Every period is short, and the amount of live data is steady. A ledger verifies
// every read. One machine begins as the last release; then the cluster is upgraded and encrypted under load. Later a
// disk is lost and replaced, a machine fails, and machines restart.
//
// A real Prometheus watches with the shipped alerts. Its series become one page, and each must level off. At the end
// all that is not locked is deleted, and the store is compared with an idle one that has only the locked data.
package soak
