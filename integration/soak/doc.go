// Package soak looks for faults that appear only in long runs: leaked rows, files and memory, and queues that fall
// behind. `make soak` runs it.
//
// Three `ashlar server` machines and a second site serve backups, a build cache, a coded archive and documents with
// snapshots and a webhook, all at once. Every period is short, and the amount of live data is steady. A ledger verifies
// every read. The cluster begins on the last release. Under load it is upgraded, finalized and encrypted.
// Then a disk is lost and replaced, and a machine fails.
//
// Four partial faults strike the leader: it cannot be called, and its disk hangs, is filled and turns read-only. During
// each, `ashlar doctor` must name it, and all users must make progress. Afterwards protection must return without a
// command. In the second half, machines only restart, so that its two quarters can be compared.
//
// All the time, the checker of package partial compares `ashlar doctor` on each machine with the requests to its gateway.
//
// A real Prometheus monitors the cluster with the shipped alerts. Its time series are shown on one page, and each must
// level off. At the end all unlocked data is deleted, and the store is compared with an idle one that has only the
// locked data.
package soak
