// Package product tests the whole product against a model. Seeded random steps drive two sites, with real
// `ashlar server` processes, through the command and S3 only. So the test can run against any build.
//
// A step does one thing at the active site, and the same to the model. Then the test reads what has changed, with the
// keys of two tenants, one of them a user's. A step is one entry in the table of its family: objects, buckets, copies,
// forks, identities, limits, faults, sites, accidents, promises or exports.
//
// TestStatusPromise uses the same model with one site of a random topology, whose disks, machines, erasure codes and
// keys change.
//
// Invariants:
//
//   - Done means done: after a command has succeeded, clients read what the model has.
//   - Reports name the difference: a copy may differ only in a bucket that the run names, and the run may name a bucket
//     only for a cause that the model knows.
//   - Tenants are isolated: a tenant reads another's objects only where a policy shares them.
//   - Revocation holds: a user's key or a role's STS session works only while the model says so, also after a fault or
//     a failover.
//   - Status is true: while an object is unreadable, neither status nor doctor says that all is well.
//   - Status is a promise: when status reports no problem, the cluster has the reported fault tolerance, and the
//     recovery drill passes.
//   - An export is a moment: after both sites are destroyed, a new cluster imports any kept run, and clients read each
//     bucket as the model had it at one moment of that run.
//   - Accidents do no harm: beside a clone or a trial restore, and after a rollback or a misplaced command, the site
//     loses nothing and keeps serving.
//
// The model takes from responses only the values that a server chooses: version ids and dates. Later responses must
// match them.
package product
