// Package repair examines and repairs the disks of a machine while none of its roles runs.
//
// There are two kinds of repair. A small file whose content follows from other files is written again (files.go,
// markers.go). Metadata with which Raft cannot continue is rebuilt from the tables, snapshots, logs and backups on the
// disks (draft.go, rebuild.go). An examination finds both (examine.go), and package verdict decides whether a rebuild
// is needed.
//
// A starting server calls [Markers] before it opens its disks, and [AtStart] afterwards. `ashlar doctor` calls
// [Examine], and `ashlar rebuild` calls [Rebuild].
//
// Invariants, by name:
//   - No loss without consent: a start repairs only what provably loses nothing. Rebuild asks before it replaces metadata.
//   - Nothing is deleted: a damaged file or folder is moved aside.
//   - Repeatable: each repair can be killed at any point and run again.
//   - No second group: metadata is not rebuilt while its cluster has a leader.
//   - Same owner: a file that root writes belongs to the user who owns the disk.
package repair
