// Package replicate maintains replicas of another cluster's buckets. It runs at the target, and modifies nothing at the
// source except change feeds.
//
// A bucket is replicated in passes, each of which starts with a full sync: it takes a cursor of the source's change
// feed, compares both buckets, and copies the object versions up to that cursor. Then it follows the feed. A new pass
// begins only if the cursor has expired, the filter has changed, the run can replicate more than earlier runs could, or
// the operator asks for one.
//
// Package carry defines which properties are copied. Settings (settings.go), keys (keys.go) and identities
// (identities.go) are stored in the target's metadata, but stay inactive until the target is promoted in a failover
// (promote.go).
//
// All progress is stored in cursors in the target bucket's metadata (cursors.go), so a replicator needs no disk, and
// any other can take over. Planning turns object names or feed events into a batch of tasks (steps), whose blocks are
// fetched concurrently. Their commits go through queues (lanes): each name hashes to one lane, and each lane commits in
// order.
//
// Invariants:
//
//   - Once: each commit advances its queue's cursor in the same Raft log entry, by compare-and-swap. So after a crash
//     no change is repeated or lost, and of two concurrent runs only one can commit it.
//   - Nothing is skipped silently: a change is skipped only if the source says that its object version is gone, or if
//     the reason is recorded in a replication cursor. Data that the key may not read at the source stops the bucket's
//     replication, or is reported. A bucket that fails before it has a cursor is recorded too (missing.go).
//   - No short listing: a new or empty bucket has a gap (carry.FirstCopy) until the feed has passed the end of its first
//     comparison, or until it is promoted.
//   - Direction: no bucket replicates from its own standby, and a failback deletes only versions that had been
//     replicated to the current source (direction.go).
//   - The source destroys nothing at the target: deletes by version id are replicated only with Purge, and all other
//     changes leave the old data in the target's versions or trash. Before a promotion, none of the source's Allow
//     statements, lifecycle rules, ACLs or keys has an effect. Replication takes over no bucket that has objects, and
//     stops for a bucket whose source has been rolled back.
//   - No more open: from its creation, a replica has its source's owner, and is limited by its Deny statements.
//   - Same rights: a user's key becomes valid only if the user, its groups and their policies are as at the source.
//   - Ended access: after a failback, access that the source ends is ended here, or reported (ended.go).
//   - Conflicts: an object that was written at the target is replaced, hidden or deleted only on request.
//   - Buckets are isolated: an error in one never stops another.
//   - Clocks are used only for retry backoff and for timestamps in reports.
package replicate
