// Package peers lets machines that share a list of names and a secret form one cluster, with the same command line on
// each and without a manual step for tokens.
//
// Each machine runs a [Port]. One that has no data calls [Port.Find], which asks the others until it can decide:
//
//   - If a peer is a member of a cluster, the machine gets an [Invitation] from it, with a one-use join token.
//   - The first machine of the list founds the cluster, after every other peer has said that it is empty.
//   - In all other cases the machine waits, and logs which peers it is waiting for.
//
// Invariants:
//
//   - One cluster. A machine reports itself empty only while it is in Find. An unreachable peer never counts as empty,
//     however long it is down. "Empty" counts only from the peer that was asked, and with the same first peer, so
//     neither an old DNS record nor two different lists lead to a second cluster. Machines that are not in the list are
//     not asked.
//   - The secret is never sent. Both sides prove knowledge of it, bound to one TLS connection (wire.go), so a proof
//     cannot be replayed. A client without a proof learns nothing, and a peer that responds without one counts as
//     unreachable.
//
// Anyone who can listen at a peer's address receives a proof derived from the cluster secret, and can test guesses
// against it offline. So the secret must be random.
package peers
