// Package transfer copies whole folders into a cluster, back, and within it, many files at once.
//
// During an upload, one goroutine walks the folder, and workers put the files that it
// finds. During a download, one goroutine lists the objects, and workers get them.
// Package localfs decides how a file is stored as an object. Source and target are compared in
// the order of their names, so no list of all files is in memory.
//
// Invariants. An error that concerns only one item is reported, the other items are still
// copied, and the command ends with app.Partial. An error that all items would meet (no
// cluster, no space, no permission) ends the transfer at once. An attempt whose outcome
// is unknown is repeated: putting the same bytes under the same name twice only changes
// the version.
//
// Config.Delete deletes only after all copies have succeeded, and compares source and target
// again for that. It stops where the source cannot be read, and never takes a missing or
// empty source for a reason to delete. The one earlier deletion is that of a local file that
// has become a folder, or the reverse.
package transfer
