// Package peers lets machines that share a list of names and a secret form one cluster, with the same command line on
// each and without a manual step for tokens.
//
// Each machine runs a [Port]. One that has no data calls [Port.Find], which asks the others until it can decide:
//
//   - If a peer is a member of a cluster, the machine gets an [Invitation] from it, with a one-use join token.
//   - The first machine of the list founds the cluster, after every other peer has said that it is empty.
//   - In all other cases the machine waits, and logs for whom.
//
// Invariants:
//
//   - One cluster. A machine says that it is empty only while it is in Find. Silence never counts as empty, however long
//     it lasts. "Empty" counts only from the peer that was asked, and with the same first peer, so neither an old DNS
//     record nor two different lists lead to a second cluster. Machines that are not in the list are not asked.
//   - The secret is never sent. Both sides prove it for one TLS connection (wire.go), so a proof is of no use on another
//     one. Without a proof a client learns nothing, and a response counts as silence.
//
// Whoever can respond at a peer's address sees a proof, and can test guesses against it. So the secret must be random.
package peers
