// Package apply reconciles the buckets, settings, identities, keys and limits of a cluster with a YAML file or with the flags
// of a server.
//
// It works in three steps. [Parse] checks the whole file and reads the secrets that it names, without a cluster.
// [Setup.Plan] compares it with the cluster and changes nothing. [Plan.Run] makes the changes.
//
// Each setting is one row of bucketsetting.All, bucketSettings or clusterSettings, or a field of identitysetting. The row says how to parse, show, read
// and write the value. To add a setting, add a row.
//
// Invariants:
//
//   - The cluster remembers what each [Source] has declared. A line that has not changed since undoes no later change,
//     unless it only restricts access.
//   - Access that a source has declared ends when the source drops it. Anything else that it does not mention is left
//     unchanged. No bucket, object or identity is ever deleted, and a key only with `revoked: true`.
//   - No refusal is silent. [Setup.Apply] fails, and what [Setup.Ensure] skips becomes a finding through [Record].
//   - A change that reduces how much existing data the cluster keeps is refused. The refusal names the command that
//     makes the change.
//   - Applying a file never undoes the revocation or rotation of an access key.
//   - Every step is idempotent. Several machines may run the same file at once, and a run that failed half way can
//     be repeated.
//   - No error and no change shows a secret.
package apply
