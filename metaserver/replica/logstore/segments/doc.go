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
//   - *one sync*: the file has zeros where entries will be written, so that most appends
//     change neither its size nor its place on the disk.
//   - *newest*: the caller stores which segment is the newest one (Config.SetNewest), before
//     that segment gets entries. Newer files are deleted by Open. So many segments disappear
//     at once, and a lost file is noticed.
//   - *oldest*: before old segments are deleted, a mark says durably which one is the oldest
//     that stays: a file such as 00000000000000000815.oldest, whose content means nothing.
//     Older files are deleted by Open. So a crash may keep any of the unlinks and lose the
//     others, and a gap anywhere else is still noticed.
//   - *prefix*: after a crash, the log has all synced entries, and perhaps some of the last
//     append. An entry that is broken although a later one calls it durable is an error,
//     and never the end of the log.
//   - *whole or not at all*: a segment is made and shortened under another name, and then
//     renamed.
package segments
