// Package moving decides who owns a name while a stopped MinIO's objects move in and clients are served.
// docs/internals/minio-move.md explains the design.
//
// A name, with all its versions, is Ashlar's if MinIO lacks it, if the move's cursor has passed it, or if it is marked as
// taken. Otherwise it is MinIO's, and so is an exception that the cursor has left behind ([Move.Keep]).
//
// Reads ask [Move.Find], and listings a [View]. A change first calls [Move.Take], which copies the name, or one of the
// methods that need no copy: [Move.Adopt], [Move.BeginOverwrite] and [Move.Delete]. The background copy calls [Move.Lock] for each
// name, and [Move.Pass] for each batch.
//
// One process has the Move, and the metaservers keep all others from the buckets that are moving (package movemark).
//
// Invariants, by name:
//
//   - One direction. A name that was Ashlar's is never MinIO's again.
//   - Mark first. A mark is durable before the change that needs it, and stays until the cursor is durable beyond it. Marks,
//     cursor and objects are in one log, so older metadata has an older state of all three.
//   - Imports hold the lock. A name is imported only under its lock, and a request that may delete waits for that lock.
//   - No late import. An import that has failed may still be under way. The fence stops it before its name is changed ([Move.Write]).
//   - Readers first. MinIO's files of a name are deleted only after all who found them there have ended.
package moving
