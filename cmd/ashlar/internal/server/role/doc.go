// Package role gives a process that runs a single role the diagnosis, the control socket and the notifications of
// `ashlar server`. It collects the facts; package diagnosis judges them.
//
// A [Process] keeps a record of its start in the configuration folder of its user, and listens beside it. [Inspect] is
// the other end, for `ashlar doctor`: it asks the running processes, and reads the folders of the stopped ones. Without
// a record, it has the settings of the shipped units, or the folders that the user has named.
//
// Invariants, by name:
//   - A record is an aid: it has no secret, and a server starts even if it cannot write one. Apart from advice, only
//     the wait for an unmounted disk depends on it ([Process.ServeOnDisks]).
//   - The folders stay as they are: nothing here creates a file in them, so earlier releases open them.
//   - No flood: the metaservers report for the cluster. Other roles report their own machine, and only two
//     blockservers report that no leader responds.
package role
