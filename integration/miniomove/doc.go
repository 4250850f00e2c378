// Package miniomove tests the move from a real MinIO from end to end. MinIO gets a random history, and is stopped. After
// the move, clients must see what MinIO has shown them, with the same keys and rights, and MinIO's files must be unchanged.
package miniomove
