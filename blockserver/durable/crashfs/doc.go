// Package crashfs is a durable.FS in memory that can lose data as a real disk can. It keeps two states: what readers
// see, and what is durable. A crash leaves the durable state, and a pseudo-random part of the unsynced data that
// depends on a seed.
//
// A crash may do the following. The seed decides each case:
//   - Bytes written since a file's last sync are kept or lost in sectors of 512 bytes. A
//     sector may be torn at any byte. Bytes outside the written range never change.
//     The same goes for direct writes, which may still be in the cache of the device.
//   - A file may have its new length without the new bytes, which then read as zeros.
//   - Each name in a directory returns to any of its states since the directory's last
//     sync, independently of other names. So a rename may leave both names, or none.
//
// A test can also make operations fail ([Fault]), before or after they take effect. A
// failed write has written a part of its bytes. A failed sync decides at once which bytes
// are durable. Readers still see all of them, and a second sync succeeds without storing
// the lost ones.
//
// [FS.Crash] simulates a power cut, [FS.Restart] a killed process. After either, every call
// on the old FS fails, so that a store under test cannot continue writing.
//
// Invariants: the same seed and the same operations have the same outcome. The package uses
// no clock, no other randomness and no goroutine.
//
// This package serves the tests of Ashlar's own servers. It is not a supported API for other programs.
package crashfs
