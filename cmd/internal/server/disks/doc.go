// Package disks keeps the disks of one machine: which folders they are in, their locks and keys, and the machine's
// record and login file. It starts no server and talks to no cluster.
//
// Each disk has a marker file, a lock, the login file, and the folders of its blockserver and its metaserver
// (files.go). The marker has a copy of the [Record], which names the cluster and all disks. Another copy is in the
// user's configuration folder (memory.go).
//
// A start takes these steps, and changes no content before the third:
//
//  1. [Set.InspectNamed] looks at each [Folder] of the command line.
//  2. [Set.Open] locks the disks, and compares the folders with the newest record. The result is a [Plan].
//  3. [Set.Prepare] turns the plan's empty folders into disks, and [Set.Rewrite] writes the record to all.
//
// The only exception is a move of metadata that a crash has interrupted, which Open finishes (move.go). Later, a [Set]
// takes in a disk that was missing (late.go), formats a replacement (format.go), and lets go of a lost one (release.go).
//
// Invariants, by name:
//   - Nothing on a missing disk: [Disk.Use] runs nothing in a folder without the marker of its disk.
//   - No disk stalls the others: work for the whole machine waits for one disk only briefly, unless no other disk can
//     take its place (hung.go). A folder that does not respond is never taken for an empty one (survey.go).
//   - Marker first: the record lists a disk only after the disk's marker is written. So a start can be killed at any
//     point and repeated.
//   - Lost stays lost: a disk that was declared lost is never used again, unless it is emptied first.
//   - One folder for each metaserver: when a metaserver's folder is copied to another disk, only one of the two is ever
//     used again (move.go).
package disks
