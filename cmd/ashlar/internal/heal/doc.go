// Package heal finds the blocks that a cluster has lost, and stores them again from any intact copy: another cluster,
// the folders of disks that were given up, or original files. It changes no object, so ids, dates and locks stay.
//
// [Run] lists the blocks of all objects and reads each. It collects the unreadable ones into rounds of limited size.
// A round has four steps:
//
//  1. The leader learns which of the copies that it counts are gone. Otherwise it would drop the new ones as surplus.
//  2. The sources are searched. What they lack is computed from the pieces of its stripes, wherever those are.
//  3. Each block that is found is stored on as many nodes as it should be.
//  4. The round waits until the metadata counts those copies, and reads each block back.
//
// Run remembers nothing between two runs. A block that an interrupted run has stored is not lost any more.
//
// Invariants, by name:
//   - The hash decides: names, sizes and headers only say where to look.
//   - Sources are only read.
//   - Mended means counted: a block is mended only if the metadata counts its copies, which no pending delete can take.
package heal
