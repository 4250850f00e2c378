// Package transfer copies whole folders into a cluster and back, many files at once.
//
// During an upload, one goroutine walks the folder, and workers put the files that it
// finds. During a download, one goroutine lists the objects, and workers get them.
// Package tree decides how a file is stored as an object.
//
// Invariants. An error that concerns only one item is reported, the other items are still
// copied, and the command ends with app.Partial. An error that all items would meet (no
// cluster, no space, no permission) ends the transfer at once. An attempt whose outcome
// is unknown is repeated: putting the same bytes under the same name twice only changes
// the version.
package transfer
