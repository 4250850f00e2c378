// Package minioimport brings the users, groups, policies and service accounts of a MinIO server into a cluster. It reads the
// archive of `mc admin cluster iam export` (archive*.go), translates each policy (miniopolicy), plans what the cluster
// should have (plan.go), and creates what is missing (run.go). A [Move] takes the same from a stopped MinIO's folders,
// and then imports the buckets.
//
// No user gets more permissions than in MinIO. So:
//
//   - Untranslatable statements fail closed: an Allow is dropped, and a Deny is widened.
//   - A user is imported only with all its groups and policies, because each may have a Deny. Its keys are imported
//     last.
//   - An identity is not imported if its name already exists in this cluster with different content.
//   - A later run creates nothing that was deleted here, and disables what its source has lost (run_source.go).
//
// MinIO's authorization rules were inferred from its responses. TestIdentitiesOfMinIO in package cli checks them
// against a real server.
package minioimport
