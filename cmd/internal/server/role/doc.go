// Package role gives a process that runs a single role the monitor, the control socket and the notifications of
// `ashlar server`. A [Process] keeps the record of its start in the configuration folder of its user, and listens beside it.
//
// Invariants, by name:
//   - A record is an aid: apart from advice, only the wait for an unmounted disk ([Process.ServeOnDisks]) and the refusals
//     of a metaserver's mistyped folder and of a gateway's token of another cluster depend on it.
//   - The folders stay as they are: nothing here creates a file in them.
//   - No flood: the metaservers report for the cluster. Other roles report their own machine, and only two
//     blockservers report that no leader responds.
package role
