// Package restore imports an export into a cluster, and verifies an export without one. It only reads the export.
//
// An import compares each name with the cluster and stores the missing versions, the oldest first. So it needs no
// checkpoint: repeating it resumes it.
//
// Invariants:
//
//   - Verified first: a version is committed only after its catalog line and its content have passed their checksums.
//   - No wider access: a new or empty bucket is closed to all but operators until it is complete (access.go). A bucket
//     in use must have the export's access settings, unless Config.AcceptWiderAccess is set.
//   - No wrong answer: noncurrent versions arrive behind provisional delete markers, and a new or empty bucket has a gap
//     (carry.FirstCopy) until all have arrived.
//   - Nothing is destroyed: without Config.Overwrite, no version that the export lacks is replaced or hidden. Each commit
//     is conditional on the newest version of its name, so this also holds against concurrent writers.
//   - Settings last: lifecycle rules, quotas and notifications follow the versions, and identities follow the buckets.
package restore
