// Package s3 lets S3 clients use an Ashlar cluster. A [Gateway] is an http.Handler built on the SDK. It has no durable
// state, so any number of gateways can serve one cluster. `ashlar s3` runs one. Do not mount it in an http.ServeMux,
// which redirects names with "//" or "..".
//
// The gateway first checks the signature of a request. Then it finds the operation, by method, path and query. From
// there on it acts on behalf of its client, so the metaservers authorize the request (access_delegate.go). Bodies are
// streamed in both directions.
//
// S3 clients and the SDK see the same objects and buckets. S3-only object properties are kept in user metadata, under
// keys that begin with "s3:", which no S3 client can write. The metaservers store buckets, their settings, and the
// tags, ACLs and owners of objects; the gateway only translates them. A bucket that has these in the format of
// release 0.2 is not served until the leader has adopted it (bucket_adoption.go).
//
// Invariants, by name:
//
//   - Whole or nothing. An upload is stored only if all of it has arrived, and if it agrees with
//     everything that the client has said about it: length, hashes, checksums and signatures.
//   - No false success. An operation that the gateway lacks responds with NotImplemented, and so does a header that
//     asks for an unsupported guarantee (request_unsupported.go). An XML element that nothing reads is refused
//     (request_elements.go). Headers that S3 ignores are ignored.
//   - Private by default. Every bucket has an owner. Others, and requests without a signature, can do
//     only what a policy or an access control list allows. A new object or bucket never inherits a list.
//   - No cached authorization. Each request is authorized by a metaserver, with that request's identity, action and
//     policy condition values.
//   - Bounded. Requests share Config.MaxMemory, and no single client can use all of it. Bodies are never buffered
//     whole, and XML requests have at most maxXML bytes, or more for a list of objects or parts. Their structure is
//     bounded too (request_xml.go), so a request uses about as much memory as it sends.
//
// # Copies and multipart uploads
//
// A copy moves no bytes (client.Copy). A multipart upload is recorded as an empty object in StateBucket, with the
// metadata of the future object. Its parts are objects in that bucket too, so any gateway can continue any upload.
// Completion atomically composes the object from the parts and deletes the record (client.Compose); an abort just
// deletes the record. So even with concurrent requests, an upload is either completed or aborted.
// [Gateway.EndAbandonedUploads] deletes leftover parts. The object keeps the sizes and checksums of its parts
// (multipart_tablestore.go). During a long completion or copy, the gateway sends whitespace as a keepalive
// (response_keepalive.go). During a slow upload, it repeats 100 Continue (response_continue.go).
//
// # Imports
//
// [Import] copies the buckets of another S3 store. It is in this package because it stores what a gateway would have
// stored, and reads S3's documents with the gateway's code. internal/s3/remote talks to the other store.
// [ImportSource.Walk] only reads it.
//
// # Files
//
// A file's name begins with its feature:
//
//	gateway    configuration, memory and rate limits, health checks, proxies and the request log
//	request    routing, names, the table of operations, bodies, MinIO's dialect, and what is refused as unsupported
//	response   status, headers and their spelling, XML and keep-alive
//	error      S3's error codes and messages
//	auth       who sends a request: signatures, keys, tickets and presigned URLs
//	access     what the sender may do: policies and access control lists
//	bucket     buckets and their settings
//	object     put, get, copy, delete, form uploads, metadata and tags
//	checksum   checksum algorithms
//	encryption SSE-S3, SSE-C and the default encryption of buckets
//	list       listings of objects
//	multipart  multipart uploads and the part tables of finished objects
//	version    versioning
//	lock       object lock
//	lifecycle  lifecycle rules
//	event      notifications
//	snapshot   published snapshots
//	website    static websites
//	programs   what particular S3 clients need
//	import     the importer
//	move       reads, listings and changes of names that a stopped MinIO still has (client/s3/moving)
package s3
