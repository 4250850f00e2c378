// Package heal finds the blocks that a cluster has lost, and stores them again from any intact copy: another cluster,
// an export, disks that were given up, or original files. It changes no object, so ids, dates and locks stay.
//
// [Run] lists the blocks of all objects and reads each. It collects the unreadable ones into rounds of limited size.
// A round has four steps:
//
//  1. The leader is told which recorded block copies are gone. Otherwise it would delete the restored copies as
//     surplus.
//  2. The sources are searched. A block that they lack is reconstructed from the shards of its stripes, wherever those
//     are.
//  3. Each block that is found is stored on as many nodes as it should be.
//  4. The repair round waits until the metadata records the restored copies, and then reads each block back.
//
// Run remembers nothing between two runs. A block that an interrupted run has stored is not lost any more.
//
// Invariants, by name:
//   - The hash decides: data is accepted as a lost block only if its hash matches. Names, sizes and headers are only
//     hints where to look.
//   - The sources of recovered blocks are never modified.
//   - Repaired means recorded: a block is repaired only once the metadata records its copies, so that no pending delete
//     can remove them.
package heal
