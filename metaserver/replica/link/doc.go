// Package link is the raft port. Every connection between metaservers begins here, on both
// sides, with a handshake in which both identify themselves.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The caller sends a [Hello] of fixed length, with its role, cluster and member id. The
// other side responds with its own Hello and a status. Only then does the role's own traffic
// follow:
//
//   - [RoleRaft]: the calls of hashicorp/raft.
//   - [RoleTerm]: a request for the member's current term, again and again on one
//     connection.
//   - [RoleMark]: one response with the member's state checksum at the last log entry that requested one (a digest
//     mark).
//   - [RoleProcess]: one response that identifies the process. The caller may then have large packets echoed
//     ([Layer.CheckBothWays]).
//   - roleKept: one response with the files that the member has kept from the transfer of a snapshot.
//   - roleReport: a response about the member's free space and links ([Report]), and another for each request.
//   - roleLeader: like [RoleTerm], with the commit index of a leader, for a follower that serves a read.
//
// Raft itself accepts AppendEntries, InstallSnapshot and TimeoutNow from everybody who
// reaches the port. So this package enforces the rules:
//
//   - *one cluster*: a caller that belongs to another cluster, or to none, is refused
//     before its first call. A caller refuses such a response too.
//   - *the right member*: members are called by their ids, and a caller refuses the response
//     of any other member. If a member has lost its folder, the server at its address is a
//     new member, and must not respond for the old one.
//   - *one process*: raft talks only to processes that the [Guard] admits, so a process on a copy of a member's folder
//     cannot act as that member. A caller accepts a notice of its own removal only from a recorded address, and not
//     from a leader with an older configuration than its own.
//   - *one vote*: a vote is saved and compared by the candidate's id. Raft would use the
//     address. Then two members that have exchanged their addresses could both get the vote
//     of one term.
//   - *metaservers only*: with TLS, both ends show certificates with the role meta, and a
//     connection is replaced when it reaches its maximum age.
//   - *bounded*: the number of connections, the time of a handshake and the bytes of one
//     call are limited. A leader sends fewer entries at a time if they are large, so that
//     they arrive in time on a slow connection. A length that the other side claims
//     allocates nothing. If a caller stops in the middle of a call, its connection is
//     closed.
//   - *one thread*: until raft ends, its term and role change only on its main loop. Raft would handle heartbeats on
//     another goroutine; here they go through the main loop too ([Transport] says why).
//   - *one history*: an AppendEntries RPC carries entries from only one leader's log. Raft reads the entries
//     concurrently with its main loop, so a leader that was deposed meanwhile sends nothing.
//
// Linearizable reads use [RoleTerm] and roleLeader connections to confirm leadership; package replica explains how.
package link
