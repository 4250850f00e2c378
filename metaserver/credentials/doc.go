// Package credentials keeps the secrets in the folder of a metaserver: the certificate authority (CA) of a
// cluster that has its own, the certificate of this server, and the key that encrypts access keys. None of them
// is in the log or in a snapshot. docs/internals/authority.md says why.
//
// A server finds its CA with [Load], [Restore], [Enroll] or [New]. Each returns a [Keeper], and writes nothing.
// [Keeper.Open] then saves the CA and issues a certificate to this server. When the replica runs,
// [Keeper.Attach] gives the keeper all that it may use of the server, a [Server]. From then on it renews the
// certificate (renew.go) and uses the CAs that the log names (follow.go). On the leader it also carries out the
// replacement of the CA (replace.go). issue.go decides whose certificate is renewed.
//
// [Secrets] reads the same folder for access keys and for backups. It also serves clusters with an external CA.
//
// Invariants, by name:
//   - Saved before used: a CA is durable in the folder before it issues a certificate.
//   - The log decides: a server takes another CA only if its own log names it.
//   - Nobody is left behind: the old CA is dropped only after every member has shown a certificate from the new one.
package credentials
