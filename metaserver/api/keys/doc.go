// Package keys serves requests about access keys, and authenticates
// requests. Package access defines what a key is.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// # Where the secrets are
//
// Checking a proof or an S3 signature takes the secret itself, so its hash is not enough. The log has
// every secret encrypted with AES-256-GCM by a [Sealer]. The sealer's key comes from a file in the
// folder of each metaserver, which is not in the log, in snapshots or in backups:
//
//   - The user puts the same random file into each folder.
//   - Without that file, a metaserver uses the key of the cluster's CA, if it has one. It received that key when it
//     joined, so there is only one file to protect.
//   - A cluster without TLS has no such file. Everybody who reaches it may do everything, so its
//     secrets protect nothing, and [OpenSealer] does not hide them either. When such a cluster
//     moves to TLS, these keys are refused until they are rotated.
//
// If the file is lost, the access keys keep their permissions, but need new secrets.
//
// S3 gateways never get a secret. A gateway presents a client's signature (Ticket). If the signature is valid and
// recent, the gateway gets a ticket to act as the key, and the signing key for that day and region, with which it
// verifies further SigV4 signatures. SigV2 has no derived keys, so a gateway presents every such signature.
//
// # Imported keys
//
// Import takes the id and the secret that a program already has. Only a metaserver can compare secrets, so it
// decides what changes, and the command names the version of the key that it has seen. A revoked id has a
// tombstone, so a server that imports its key at each start does not bring it back.
//
// # STS sessions
//
// Temporary credentials have no row. Their token is an encrypted [Session], and their secret derives from it. A request
// with a token is checked like one with a key: the rows that the session names are read, and revoking one of them also
// fails the commands in flight. The token's key depends on an epoch in the log, so all tokens can be revoked although
// the file never changes.
//
// # Rights
//
// The key of a user and a session become an [access.Actor] for each request (rights.go). What a user has from its groups
// and policies is cached with the version of its row and with record.Cluster.KeyEnded, and is used only for a state that has both.
//
// # How a request is checked
//
// A request comes with a key in one of two ways: a certificate of the role client names the key's id, or the request
// has a proof. Either way the key's row is read for each request, from the state of the metaserver that responds. So a
// revocation takes effect at once, even on open connections:
//
//   - A write's Raft command carries the metadata version at which the access key was checked. The state machine
//     rejects the command if a key has been revoked since.
//   - A read compares the version at which the access key was checked with the state that it reads, so a linearizable
//     read is rejected after a revocation too. Only stale reads still succeed, on a metaserver that has not applied the
//     revocation yet.
//
// A lagging metaserver may not know a new access key either, so only the leader's rejection of a key is final.
//
// Clocks decide only when a key expires. The log counts elapsed time too, so a clock that is set back cannot extend a
// key, and a clock that is ahead only expires it early. No data depends on the clock.
package keys
