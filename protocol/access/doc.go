// Package access defines keys for clients: what a key may do, how its two parts are written,
// and how a client proves that it has the secret.
//
// A key has an id, which is no secret, and a [Secret] of 256 random bits. Both are text without
// special characters, so S3 clients take them as access key and secret key. The metaservers know
// the secret too, because an S3 signature can only be checked with it.
//
// An imported access key keeps the id and secret that it had in another object store ([NewKey]). S3 signatures are
// verified with the secret's text, and the native protocol authenticates with its hash.
//
// # Grants
//
// A key has a list of [Grant]s. Each allows some [Verbs] on the objects of one bucket that begin
// with a prefix. [Admin] is different: it allows everything.
//
// # Decisions
//
// [Decide] is the only place that authorizes requests. It takes a [Principal], a [Request] with an S3 [Action], and the
// access settings of the [Bucket] and the [Object]. The first of these rules that applies decides:
//
//  1. A Deny in the [Policy] of the key or of the bucket refuses. Operators and gateways can still read a bucket's
//     settings, and operators can replace and remove its policy.
//  2. A grant or the access key's policy allows the request. For another tenant's bucket, it must name that bucket
//     explicitly, and be bound to that tenant ([Bindings]).
//  3. The bucket policy allows the request, if it names the access key or everybody.
//  4. If rule 2 failed only because the bucket belongs to another tenant, or the request is anonymous: a bucket policy
//     that names the key's tenant allows the request. So does an ACL, or owning the object.
//  5. Everything else is refused.
//
// The public access block turns public rules off, and BucketOwnerEnforced turns off ACLs and the owners of objects.
// A request about a whole prefix needs an Allow that holds for all its objects, and no Deny that may hold for one.
//
// # Users, roles and sessions
//
// An [Actor] has [Rights] in place of a key's grants and policy. The same rules decide, with these additions:
//
//   - Each limit (permission boundary) must allow the request too, whichever rule has allowed it. A Deny in a limit
//     refuses.
//   - In another tenant's bucket, a user or role needs an Allow both in its own permissions and from the bucket. Its
//     own permissions (rule 2) never suffice.
//   - A bare name in a Principal is a key or an owner, and never a user.
//   - Each tenant chooses its own user names. So in another tenant's bucket, a rule with Principal "*" grants nothing
//     on the basis of a user name.
//   - A user, role or session has no cluster-wide permission ([OfCluster]), and any permission boundary removes
//     [Identity].
//
// [DecideAssume] and [DecideWebIdentity] say who may begin a session of a [Role], with the same evaluator.
//
// # Proof of key possession
//
// A client proves its key once for each connection, and sends the proof with every request. The
// proof is HMAC-SHA256 of the connection's binding: 32 bytes that TLS derives for both ends
// from the secrets of their handshake (RFC 9266). So:
//
//   - The secret is never sent.
//   - A proof that somebody has copied from a log is worthless, because it is valid on one
//     connection only. No clock and no list of used proofs is needed.
//   - Authentication does not read or hash request bodies. TLS already protects them.
//   - A server computes one HMAC of a few bytes for each request.
//
// A signature of method, path, time and body, as S3 has it, would cost two hashes for each request,
// and clients with a wrong clock could not connect. A bearer token would be valid for everybody
// who has seen it. The price of the binding is that no proxy between client and server may end TLS.
//
// # Block access tokens (passes)
//
// Blockservers do not know keys or objects. A client presents a [Pass], an access token that a metaserver has issued
// and that blockservers verify locally. A client that may read every object gets one pass for all blocks with the
// layout, so its requests cost the metaservers nothing more. Other clients get a pass for each block of an object that
// they look up, and one to write new blocks.
//
// Knowing a block's hash does not authorize reading it. A blockserver that receives a block's bytes responds with a
// read token (pass). An access key that may not read every object must present such a token, or one from a lookup, for
// each block that it commits.
//
// # Authenticated write acknowledgements (seals)
//
// A claim is a blockserver's acknowledgement that it has a copy, and it reaches the metaservers through the client. So
// the blockserver adds a MAC, the seal: nobody else can forge or change a claim.
//
// The HMAC keys for block access tokens and write acknowledgements are derived from a [BlockSecret], which only
// metaservers have, and from the rotation period, which follows the elapsed time recorded in the log. Blockservers
// fetch the keys from the metaservers. Clocks decide only when a token expires. A wrong clock makes blockservers refuse
// clients, but puts no data at risk.
package access
