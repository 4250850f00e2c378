// Package movein moves a stopped MinIO's data into an Ashlar store on the same volumes.
//
// A [Mover] is part of every start in MinIO mode. In the first one, [Mover.Run] imports MinIO's users and settings, and the
// gateway opens. [Mover.Copy] then counts the objects, checks the free space, and copies them while clients are served.
// Package moving decides which store owns a name meanwhile. Later starts check whether MinIO has changed its folders.
// [Free] deletes MinIO's files when the way back is no longer needed.
//
// The copy runs in batches of names. The record has the cursor, so a restart lists only the rest. If the copy does not fit
// beside the originals, or space gets scarce, the operator can choose to free those after each batch (batch_free.go).
//
// Trouble blocks the copy, and its status offers choices for [Mover.Obey] or [ChoiceVariable]. A start fails only if clients
// could not be served correctly. It then offers values for the variable.
//
// The record of the move is an object in the cluster, so a restore of older metadata also restores how far the move was.
//
// Invariants, by name:
//
//   - Nothing is passed unseen: the cursor passes a name only if it is copied, taken, or kept as an exception. A bucket has
//     moved only when nothing of it is left, or the rest is explicitly skipped.
//   - No wider access: a setting of MinIO's server that restricted access stops the start, until its loss is accepted.
//   - No lost events: the same holds for a notification rule whose target would get no events, and for replication rules.
//   - Only once: once clients were served, users and settings are not imported again, the cursor never goes back, and no advice
//     repeats the move, because that would bring back what clients have deleted.
//   - A way back: MinIO's files change only through Free, or through the choice to free them on the way.
//   - No weaker on the way: the move deletes an original only when its copy has been read back, survives as many failed
//     drives, and lacks no copy or shard. It stops freeing if that gains no space.
//   - Only what was copied: Free deletes the files of an object only if it has compared each version with its copy, or if
//     the record proves that the version was copied before a client removed it.
//   - A way out: on full disks, clients can delete and freeing can be chosen. It then borrows a part of the reserve.
//   - A choice counts once: its code names one situation, so a value left in a compose file accepts nothing else.
package movein
