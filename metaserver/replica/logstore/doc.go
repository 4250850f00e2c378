// Package logstore stores what raft must not forget: the log, the current term and the
// vote. It uses hashicorp's raft-boltdb on bbolt, and adds rules that raft relies on but
// does not check.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
//   - *torn vote*: raft saves a vote as two keys, term and candidate, in two transactions.
//     A crash between them would leave the new term with the old candidate, and the member
//     could vote twice. Here the term waits in memory, and both are written as one key.
//   - *no response after a failed write*: after the first error of a write, a sync or a read,
//     nobody knows what is on disk. The store calls OnFatal. Then it blocks the caller, and
//     every later one, until ReleaseCallers, so that raft cannot respond to anybody in the
//     meantime. Before StartAnswering it blocks nobody, because raft does not run yet.
//   - *no end of the process*: an unreadable or corrupt database page is returned as an error, where bbolt would crash
//     the process. One exception remains: when a write hits such a page, bbolt checks the whole file on another
//     goroutine, whose panic cannot be recovered.
//   - *no page fault*: with the log in segments, no file on the disk is mapped, so a disk that hangs blocks only the
//     callers of this store (unmapped.go). The exceptions are OpenReadOnly, and the migration of a very large database.
//   - *one log*: during a migration into segments, one rename decides which of the two logs counts (migrate.go).
//   - *contiguous*: each entry's index is one above that of the entry before, and terms
//     never go down. Only a snapshot may cover entries that are not in the log. Then the
//     entries before them are deleted first, so that the log has no gap.
//   - *bridge*: the store knows the index and term of the entry at the end of the newest
//     snapshot, even when that entry is no longer in the log. Otherwise a follower whose
//     log differs right after it would refuse every entry, for ever
//     (hashicorp/raft issue 697).
//   - *stall*: the store reports how long the current write has taken, because raft's
//     heartbeats go on while its disk hangs.
//   - *checked*: from feature level 6 on, each entry has a checksum, and so have the term, the vote and the identity
//     (checksummed.go). The structure of the database is checked at every level (tree.go). A damaged entry stops the
//     store like a failed read, unless Config.Excuse says that raft can do without it.
//   - *sealed*: with a key, the data of an entry can be decrypted only at its own index and term (encrypted.go).
//   - *identity*: the file names its cluster and member, and cannot be opened for another
//     one.
package logstore
