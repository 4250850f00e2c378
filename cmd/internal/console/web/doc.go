// Package web is the framework of the console: sign-in, routing, templates, assets and the defenses of the browser's
// origin. The pages are in the packages beside it. Each provides a [Section].
//
// The console is a client like any other. A sign-in with a key opens a client with that key, so the metaservers
// authorize every request. Requests about buckets and objects use delegated authentication, like those of an S3
// gateway, so that policies see the browser ([Request.Client]). A sign-in with a one-time link uses the client of the
// command that has printed the link. A sign-in at an OIDC provider gets temporary credentials from the leader, and uses
// them as a key. [Request.ReadOwnerQuota] reads the quota of a key's owner with the console's own rights.
//
// Invariants:
//
//   - Every page requires a browser session, which is valid no longer than its access key: the key is checked with the
//     cluster on every request.
//   - A person who has signed in at a provider grants access only after the provider has confirmed the sign-in, and does
//     nothing after its tokens have expired unless it renews them (renew.go).
//   - GET changes nothing, and other methods are served only for requests from the console's own pages. The one
//     exception is the OIDC callback, which only the browser that began the sign-in can complete.
//   - A form changes only the bucket or identity that its page has shown, and never a later one of that name (shown.go).
//   - Scripts and styles come only from the embedded assets. Stored bytes are served only after [Request.Sandbox].
//   - A cluster without TLS does not verify access keys, so for such a cluster the console accepts only its own
//     configured key ([Config.OwnKey]).
package web
