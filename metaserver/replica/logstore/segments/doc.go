// Package segments stores a Raft log in files to which it only appends. An append needs one
// sync, where a database such as bbolt needs two.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A segment is a file of consecutive entries. It is named after the index of its first one,
// with 20 digits: 00000000000000000001.log. All numbers are little endian:
//
//	header   "AshlrLog" │ format uint32 │ salt uint32 │ first index uint64 │ 0 uint32 │ checksum uint32
//	entry    length uint32 │ checksum uint32 │ body │ zeros up to a multiple of 8
//	body     index uint64 │ durable uint64 │ term uint64 │ appended int64 │ type uint32 │ extensions uint32
//	         │ extensions │ data
//
// The format is 1. A checksum is a CRC-32C: of the header before it, or of the salt, the
// length and the body. The salt is random, so that bytes of a deleted segment are never
// taken for an entry. The length is that of the body. The field durable is the index of the
// last entry that was synced before this one was written, and appended is the time of the
// leader's clock in Unix nanoseconds, or 0. The entries are followed by zeros.
//
// Invariants:
//
//   - *one sync*: the file is zero-filled ahead of the entries, so that most appends change neither its size nor its
//     block allocation.
//   - *newest*: the caller stores which segment is the newest one (Config.SetNewest), before that segment gets entries.
//     Open deletes newer files. This makes the removal of several segments atomic, and detects a lost file.
//   - *oldest*: before old segments are deleted, a marker file durably names the oldest one that stays, such as
//     00000000000000000815.oldest; its content is ignored. Open deletes older files. So any subset of the unlinks may
//     survive a crash, and a gap anywhere else is still detected.
//   - *prefix*: after a crash, the log has all synced entries, and perhaps some of the last append. A corrupt entry
//     is taken for the end of the log only if zeros show that it is torn, and no later entry records it as durable.
//   - *whole or not at all*: a segment file is created or truncated under a temporary name, and then renamed
//     atomically.
package segments
