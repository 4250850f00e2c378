// Package admin is the admin port of a metaserver, for operators, other metaservers and
// monitoring. It uses net/http and plain JSON.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A new metaserver sends hello to any member, which responds with the cluster's id and the
// leader's admin address. Then it asks the leader to join. The leader adds it as a
// non-voter, waits until it has caught up, makes it a voter and writes its addresses to the
// log. A member whose addresses change announces them to the leader. The other requests are
// for operators, such as transfer, snapshot, recount and remove-member, and for monitoring:
// healthz, readyz, metrics, profiles.
//
// [New] makes the server, and [Client] sends requests to it.
//
// Invariants, by name:
//   - Idempotent: every request can be sent again after an unknown outcome. Joining or
//     removing twice has the same effect as doing it once.
//   - Same cluster: a request to join or to announce names its cluster. If that is another
//     one, it is refused before anything happens. Bodies are decoded strictly and have at
//     most MaxBody bytes.
//
// A not-leader error of this port names the leader's admin address.
package admin
