// Package miniofolder reads the folders of a stopped MinIO: one drive, erasure sets, pools, and the old FS mode.
// docs/internals/minio-folder.md describes the format.
//
// [Open] arranges the drives in their sets. [Store.Objects] merges their folders into one sorted listing, and lets the drives
// of a set vote on each version. [Store.Read] joins the shards of a version, decrypts and decompresses them, and checks the
// result. Bucket settings and identities are objects too, in the folder .minio.sys.
//
// [Store.List] and [Store.ReadFrom] are the forms for a gateway, which serves pages and ranges while the objects move in.
//
// Invariants, by name:
//
//   - Read-only. MinIO's files are opened only for reading.
//   - Whole or nothing. The last byte of a version is returned only after all checks of its content have passed.
//   - Never skipped. What cannot be read is an error of the version, the object, the listing or the store.
//   - Bounded. Memory depends on the versions of a few names and the depth of their folders, not on the number of objects. A large
//     folder is sorted in ranges, of which a few are cached.
package miniofolder
