// Package repair simulates the loss of nodes, and changes of redundancy, in a cluster with full disks and slow links. The dispatcher, the state
// machine, the nodes' workers, their HTTP client and their stores are the real ones, and run in the fake time of
// testing/synctest. The seed decides the shape of a world, but not the order of its goroutines.
//
// The checkers:
//
//   - space: background work never fills a disk to where clients are refused, unless a block was on its last copy.
//   - progress: a repair that can make progress ends. A block stays short of copies only while no node has space for it.
//   - waste: a repair wastes less than half of the bytes that it sends.
//   - redundancy: no log entry takes a block below the lower of its old and new redundancy.
//   - conversion: if there is space, each block ends with the redundancy that was asked for, and with no more files.
package repair
