// Package export writes and reads a copy of a cluster that consists of ordinary files and a catalog in JSON Lines.
// docs/reference/export.md describes the format.
//
// The manifest lists the kept runs and the checksums of the catalogs. Each bucket has one catalog for all runs, whose
// entries say in which runs they are valid. A run compares three things for each bucket: a snapshot of the source, the
// catalog, and a listing of the target. It joins them in a table that spills to disk.
//
// Invariants:
//
//   - Replacing the manifest commits a run, or its first buckets. Everything that the manifest refers to is durable before
//     that. Nothing is pruned until its second copy is replaced too.
//   - The content of a committed entry is at Entry.File if that exists, and otherwise at Entry.Path. So a plain file
//     moves to Entry.File, durably, before its path is used again.
//   - Content that a kept run needs is never deleted. A run expires only if both the wall clock and the cluster's
//     counted time say so, and the latest run never does.
//   - The journal names a plain file before it is written. A file outside .ashlar that neither the catalog nor the
//     journal names belongs to the user, and is never changed. Only Config.RebuildCatalog moves it.
package export
