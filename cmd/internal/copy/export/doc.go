// Package export writes and reads a copy of a cluster that consists of ordinary files and a catalog in JSON Lines.
// docs/operate/export.md describes the format.
//
// The manifest lists the kept runs and the checksums of the catalogs. Each bucket has one catalog for all runs, whose
// entries say in which runs they are valid. For each bucket, a run first verifies a share of the files. It then finds
// the changed names by fingerprints, and compares three things for those: a snapshot of the source, the catalog, and the
// target. It joins them in a table that spills to disk. Now and then it does so for all names.
//
// Invariants:
//
//   - Replacing the manifest commits a run, or its first buckets. Everything that the manifest refers to is durable before
//     that. Nothing is pruned until its second copy is replaced too.
//   - The content of a committed entry is at Entry.File if that exists, and otherwise at Entry.Path. So a plain file
//     moves to Entry.File, durably, before its path is used again.
//   - Content that a kept run needs is never deleted. A run expires only if both the wall clock and the cluster's
//     counted time say so, and the latest run never does.
//   - A file on which several objects depend is stored twice.
//   - A file is missing only if the target says so of its name. A listing proves nothing.
//   - A file that cannot be read may be intact. While a kept run needs it, only the same content replaces it.
//   - The journal has an object's name before its files change.
//   - The journal names a plain file before it is written. A file outside .ashlar that neither the catalog nor the
//     journal names belongs to the user, and is never changed. Only Config.RebuildCatalog moves it.
package export
