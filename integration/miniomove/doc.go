// Package miniomove tests the move from a real MinIO from end to end. MinIO gets a random history, and is stopped. After
// the move, clients must see what MinIO has shown them, with the same keys and rights, and MinIO's files must be unchanged.
// During the move, further requests go to Ashlar and to a MinIO on a copy of the drives, and must get the same responses.
package miniomove
