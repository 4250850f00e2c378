// Package movein moves a stopped MinIO's data into an Ashlar store on the same volumes.
//
// A [Mover] is part of every start in MinIO mode. The first start checks the free space, and imports MinIO's folders.
// Later starts check whether MinIO has changed them since. Where the operator must decide, the start fails and offers
// values for [ChoiceVariable]. [Free] deletes MinIO's files when the way back is no longer needed.
//
// The import runs in batches of names. The record says how far they have come, so a restart lists only the rest. If the
// copy does not fit beside the originals, the operator can choose to free those after each batch (batch_free.go).
//
// The record of the move is an object in the cluster, so a restore of older metadata also restores how far the move was.
//
// Invariants, by name:
//
//   - Nothing partial is served: no client is served and no lifecycle rule runs until all is copied, or explicitly skipped.
//   - No wider access: a setting of MinIO's server that restricted access stops the start, until its loss is accepted.
//   - No lost events: the same holds for a notification rule whose target would get no events.
//   - Only once: a finished move is never repeated, and no advice repeats it, because that would bring back what clients have deleted.
//   - A way back: MinIO's files change only through Free, or through the choice to free them on the way.
//   - No weaker on the way: the move deletes an original only when its copy has been read back, survives as many failed
//     drives, and lacks no copy or shard.
//   - Only what was copied: Free deletes the files of an object only if it has compared each version with its copy, or if
//     the record proves that the version was copied before a client removed it.
//   - A choice counts once: its code names one situation, so a value left in a compose file accepts nothing else.
package movein
