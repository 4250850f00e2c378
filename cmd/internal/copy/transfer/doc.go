// Package transfer copies whole folders into a cluster, back, and within it, many files at once. It also deletes
// objects and their versions, and brings them back.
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
// Config.Delete deletes only after all copies have succeeded, and compares source and target again to do so. It stops
// where the source cannot be read, and never deletes because the source is missing or empty. The only earlier deletion
// is of a local file that must be replaced by a folder, or the reverse.
package transfer
