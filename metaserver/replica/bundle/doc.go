// Package bundle turns a folder of plain files into one stream and back. With it a snapshot
// is sent to a member that is too far behind. The folder is a Pebble checkpoint, and the
// stream is made only when somebody needs it.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The stream, big endian:
//
//	header   "ASHS" │ format uint16 │ level uint16 │ cluster 16 bytes │ index uint64 │ term uint64 │
//	         state index uint64 │ state term uint64 │ files uint32 │ CRC32C of the 60 bytes before
//	file     name length uint16 │ size uint64 │ name │ bytes │ BLAKE3-256 of this file's fields before
//	trailer  "ASHE" │ BLAKE3-256 of everything before
//
// The format is 1, with level 0, for a state of feature level 1. It is 2 for a state of a
// higher level, which the header names. A build that does not know that level refuses the
// stream.
//
// Files come in ascending order of their names, each once.
//
// Automatic backups have format 3 from feature level 7 on ([Parts]). There the table files come before all others, and
// the trailer's hash covers only the header, the hash of each file, and "ASHE".
//
// Invariants:
//   - *all or error*: Unpack returns nil only if every byte was there, every hash is right,
//     every file and the folder are durable, and the stream ends after the trailer.
//   - *inside*: a name cannot lead out of the folder.
//   - *bounded*: a count or size in the stream allocates nothing; memory stays at one
//     buffer.
//   - *known length*: Size returns the exact length of the stream before any of it is made,
//     from names and sizes alone.
package bundle
