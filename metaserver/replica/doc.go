// Package replica is one member of the Raft group. Only this package and the packages below
// it use hashicorp/raft in a metaserver. Propose takes commands, View returns a view of the
// state at one moment, and Leadership says when the leader's work may begin.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// # The steps of a command
//
//  1. Propose queues the command.
//  2. The batcher packs the waiting commands into one log entry (record.Entry, which is a
//     sequence of commands) and hands it to raft. Commands gather for the next entry until
//     raft has responded, unless they fill half of it earlier.
//  3. Raft stores the entry on this member (package logstore) and on a majority of members
//     (package link is the port).
//  4. The applier, a single goroutine, gives the entry to state.Machine, which writes one
//     atomic batch. The batch also has the entry's index and term.
//  5. Readers see the new state. Only after that does the proposer get its result.
//
// The comment of Propose explains its errors. UnknownOutcome means that raft may have the
// entry, but that no result came back.
//
// # What is durable
//
// The raft log is the write-ahead log of the state, so the state's own batches are not
// synced. A snapshot is a Pebble checkpoint. It is synced before raft deletes the log
// entries that it covers. So at every start, the log, the snapshots and the state overlap,
// and entries that the state already has are skipped by their index. If they do not
// overlap, folder.go refuses the folder.
//
// A snapshot costs only hard links. It becomes a stream (package bundle) only when a member
// has to install it. That member makes a new state beside the old one, and then replaces
// the file CURRENT by a rename, so that it names the new state. Readers of the old state
// can finish. The leader keeps the entries that follow until the member has them (retention.go),
// and resumes a transfer that breaks (followers.go).
//
// # Linearizable reads
//
// A leader of term T may serve a read if two conditions hold. First, it has applied an
// entry of its own term; Leadership says that it leads only after that. Second, after the
// read has arrived, a majority of voters, the leader included, says that its current term
// is still not higher than T. This is why:
//
//  1. A member's term is durable before the member votes in it, and never goes down. So a
//     member that reports term T has not voted in a higher term before.
//  2. A leader of a higher term needs the votes of a majority of voters. At least one of
//     these voters is among those that were asked. That is true in this configuration, and
//     in any that differs by one member. This voter has voted after it was asked, and so
//     after the read arrived.
//  3. So every command that was committed before the read arrived was committed by
//     this leader or by a leader of a lower term. The commands of earlier leaders are in its
//     log before the first entry of its own term, which it has applied. So none lies beyond
//     its commit index.
//
// Therefore any state that has the commands up to that index is new enough. A follower may
// ask the voters too, and the leader for that index (ViewAsFollower; docs/internals/proofs.md
// names each part of the rule). No clock is used, and nothing is written. Raft's own
// VerifyLeader is not enough, because it also counts acknowledgements that were given before
// the read arrived.
// Asking voters until a majority has responded is called a round. Reads that arrive together
// share a round, and a round never counts a response to an older request.
//
// # Reads without a leader
//
// ViewAlone serves a linearizable read from one member, under this rule (docs/internals/reads.md has the proof):
//
//   - *in every quorum*: the last configuration in its log has at most two voters, and the member is one of them. That
//     configuration is committed, or the one before it had at most two voters too.
//   - *whole log*: the read shows the state after all durable entries, applied in memory. Any of them may have been
//     acknowledged. None can be lost, because no leader is elected without this member's vote.
//   - *witnessed*: a second voter belongs to the same machine, and the log reaches the position of Config.Witness.
//   - *change noted first*: a leader gives the witness the position of a new configuration before it stores it. So a
//     member that was removed, demoted or outnumbered without learning of it does not serve.
//   - *shown stays*: no member serves a state older than one that ViewAlone has shown, not even the leader.
//
// # Invariants
//
//   - *one history*: the log, the snapshots and the state in a folder belong to one
//     cluster, one member and one history. Otherwise the replica does not start.
//   - *no vote after a loss*: raft does not start on a folder whose vote, identity or unapplied entries are missing or
//     damaged. Damage that the table can replace stops nothing (repair.go).
//   - *compared before promoted*: a member gets its vote only when its digest equals the leader's (promotion.go).
//   - *seen before told*: a proposer gets its result only when every later View on this
//     member shows the effect.
//   - *mirrored before told*: while the state names a mirror, a result or a linearizable view of the leader waits until
//     that member has stored its entries, or until a later entry has paused the mirror (mirror.go). Without a
//     leader, the member that reads sends them itself (mirror_alone.go).
//   - *fail-stop*: after a failed write or sync, after a failed read among three or more voters, or if its state differs from the
//     majority's, this member responds to nobody any more. Its port is closed, and OnFatal is
//     called once.
//   - *removed by the log*: a member learns that it was removed only from a committed configuration, either in its own
//     log or from a leader that has confirmed its leadership after the request (watch.go). An uncommitted change is not
//     enough, because a removed member stops and its folder is wiped. A member is also treated as removed if it lacks
//     entries that it acknowledged to this leader in the current term: its folder is an older copy, so it has forgotten
//     votes as well (link.Ledger).
//   - *a member is its id*: a member is known by its id, and never by its address. Votes,
//     responses and calls name ids. So a member may come back at any address (places.go,
//     move.go), and a server that comes back without its folder is a new member
//     (replace.go).
//   - *one process*: a process on a copy of a live member's folder (a clone) takes no part in the group, and neither
//     does one that has committed an address change together with other clones (duplicate.go).
//   - *caught up first*: raft is asked to transfer leadership only to a member that has just confirmed that it has caught up
//     (transfer.go).
//   - *bounded*: proposals, reads, entries in flight, connections and calls have named
//     limits (config.go). Only the free space limits a snapshot.
//
// These choices differ from raft's defaults, or must stay as they are:
//
//   - There is no pipelining (MaxRPCsInFlight is 1), because calls and responses would
//     interleave.
//   - Heartbeats change the term only on raft's main loop, and a deposed leader sends no
//     entries (package link).
//   - Raft restores no snapshot at the start, because the durable state is at least as new
//     as folder.go demands.
//   - An idle leader sends three heartbeats per Pace, and hardly any other call (quiet.go).
//   - NotifyCh is always drained.
//   - Pre-vote stays on.
//   - The only voter of a group begins its first election at once, and later ones when it has
//     heard no leader for one Pace (elector.go).
//   - While all voters are in one process, the timeouts are long, and checks in memory stand in for them (together.go).
//   - Every wait for a raft future ends when the replica stops (future.go).
package replica
