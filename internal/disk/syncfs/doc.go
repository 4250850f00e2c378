// Package syncfs syncs a whole file system with one call, and says where that call can be trusted. Elsewhere, each file
// and folder needs an fsync of its own.
package syncfs
