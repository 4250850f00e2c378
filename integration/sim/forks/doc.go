// Package forks simulates a cluster that runs beside clones of itself. The state machine and the rules of internal/cluster/splitbrain
// are real.
//
// An operator clones the metadata, with or without a new generation, and the disks of nodes. The clones start at new
// addresses, and reach all the originals. Both leaders accept writes and delete the files that they consider orphaned.
// Nodes stop, restart and move. The checkers look only at the original:
//
//   - copies: a node has every copy that the log trusts.
//   - identity: no process takes the place of a node that runs.
//   - serving: the metadata serves, and its running nodes stay in its generation.
//   - moves: when the clones have stopped, every node can register at a new address.
//   - rollback: if the metadata itself is then rolled back, it stops before it deletes anything.
//
// Package sim has the real store, and late and lost messages. Here disks are maps, and a request is one step.
package forks
