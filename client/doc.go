// Package client is Ashlar's SDK. It stores objects by bucket and name, as deduplicated, content-addressed blocks.
//
//	c, err := client.Open(ctx, client.Config{Endpoints: []string{"127.0.0.1:7400"}})
//	object, err := c.Put(ctx, "docs", "hello.txt", strings.NewReader("hello\n"))
//	reader, err := c.Get(ctx, "docs", "hello.txt")
//
// # The calls that most programs need
//
//   - [Open] connects to a cluster. Open one [Client] and keep it; it is safe for concurrent use.
//   - [Client.Put] stores an object from an io.Reader.
//   - [Client.NewWriter] does the same as an io.WriteCloser.
//   - [Client.Get] returns a [Reader], which is also an io.Seeker and an io.ReaderAt.
//   - [Client.Stat] describes an object without reading it.
//   - [Client.List] iterates over the objects of a bucket.
//   - [Client.Delete] deletes an object.
//   - [Client.Copy] copies an object without moving its bytes.
//   - [Client.Move] renames one atomically.
//   - [Client.CreateBucket] creates a bucket. A put into a new name does so too.
//   - [Client.FS] shows a bucket as an fs.FS.
//   - [Client.Close] ends the client.
//
// Options follow the arguments of a call:
//
//   - Conditional writes: [IfAbsent] and [IfVersion].
//   - Metadata: [WithContentType], [WithUserMetadata] and [WithTags].
//   - HTTP headers: [WithCacheControl], [WithContentDisposition], [WithContentEncoding], [WithContentLanguage] and
//     [WithExpires]. [Object.Header] returns them.
//   - Parts of an object: [WithRange] and [OnDemand].
//   - Listings: [WithPrefix], [WithDelimiter] and [StartAfter].
//
// Errors have kinds: use errors.Is with [ErrNotFound] and the other Err values. fs.ErrNotExist works too.
//
// # Further features
//
//   - Many objects at once: [Client.DeleteBatch], [Client.DeletePrefix], [Client.CopyPrefix], [Client.MovePrefix],
//     [Client.WaitPrefix] and [Client.Compose].
//   - Buckets: [Client.ListBuckets], [Client.Bucket], [Client.SetBucket], [Client.DeleteBucket], [Client.Usage],
//     [Client.SetBucketPolicy] and [Client.SetLifecycle].
//   - Tags and search: [Client.SetAttributes] and [Client.Find].
//   - Versions and the trash: [Client.ListVersions], [Client.SetLock], [Client.ListDeleted] and [Client.Undelete].
//   - Snapshots and forks: [Client.CreateSnapshot], [At], [Client.RestorePrefix] and [Client.ForkBucket].
//   - Changes: [Client.Watch] and [Client.SetNotifications].
//
// # Calls for Ashlar's own gateway and tools
//
// The following names are exported because the S3 gateway and the `ashlar` command are built on this package. They may
// change in any release, and a program that stores objects needs none of them.
//
//   - The gateway: [Client.Adopt], [Client.CreatesRows], [Client.CheckQuota], [Client.ReadFeedMessage], [Client.MemoryGrowth],
//     [ForDelegate], [ForKey], [NewReadMemory], and the options [AsCopy], [Ciphertext], [CutLikeBucket], [WithCodeOf],
//     [WithReadMemory], [WithSettings], [WithStripeMemory] and [WithTrailer].
//   - Imports and replication: [Client.Pull], [Importing], [Client.ImportAttributes], [Client.ImportDelete],
//     [Client.ImportMarker], [Client.Cursors], [Client.MoveCursor], [Client.AddFeedReader], [Client.AdvanceFeedReader]
//     and [Client.RemoveFeedReader].
//   - Single blocks and their repair: [Client.PutBlock], [Client.GetBlock], [Client.StatBlock], [Client.ReadBlock],
//     [Client.ReadFrames], [Client.CompressBlock], [Client.RepairBlock], [Client.MendBlock] and [Client.ProbeNode].
//   - Messages of the protocol: [Client.Ask], [Client.Status], [Client.BadLinks], and the functions whose names end in
//     FromWire. For what an operator does, use package admin.
//
// # How it works
//
// [Client.Put] cuts a stream into blocks, then hashes and compresses them. It asks the metaservers which blocks the
// cluster already has, and uploads only the others; with a key that may not read all objects, it uploads all.
// It sends each block to several blockservers at once: as many as the bucket wants copies
// ([Client.SetBucket]). When a quorum has acknowledged every block, Put commits the name. These
// steps overlap, and Config.MemoryBudget limits their memory; with Config.MaxMemoryBudget, the limit follows the
// cluster's disks. In a bucket with Bucket.CodeWrites, gateways and operators send most blocks once, with parity, and
// the commit carries their stripes.
//
// [Client.Get] returns a [Reader] that reads ahead. It reads each block from the best copy, sends a hedged request when
// the first is slow, and tries the next copy after any failure.
//
// Invariants, by name:
//
//   - Verified. Every returned byte was checked against the hash of its block, and
//     truncated data always comes with an error.
//   - Exactly once. A change takes effect once or not at all, across retries and leader
//     changes. If the client can no longer tell which, it returns ErrUnknownOutcome and
//     never repeats the change by itself.
//   - Committed means stored. Put succeeds only after the metaservers have counted a quorum of durable copies of every
//     block: the cluster's quorum, or the bucket's replication factor where that is lower. For a block in a stripe,
//     they have counted all its shards.
//   - Bounded. Puts and read-ahead stay within the memory budget, and erasure-coded writes within a separate one,
//     whatever the size of the objects and the number of calls. Beyond the budget, each Reader holds at most two blocks
//     plus those that ReadAt caches, and each Writer holds one. Every retry has a named limit.
//
// # Files
//
// A file's name begins with its subject:
//
//   - client: the connection, options, errors, memory budgets and statistics.
//   - put: the way of an upload, which begins in put.go.
//   - get: the way of a download, which begins in get.go.
//   - hold: keeps blocks from being collected while a put or a get needs them.
//   - object: what describes an object, and Stat.
//   - list: listings and search.
//   - delete: deletes and the trash.
//   - copy: copies, moves and compositions of single objects.
//   - prefix: jobs that delete, copy, restore or undo all names with a prefix.
//   - bucket: buckets, their settings and forks.
//   - version: versioning and object lock.
//   - snapshot: snapshots, and reads of the past.
//   - feed: the change feed and notifications.
//   - block: single blocks and their repair.
//   - stripe: erasure coding at write time.
//   - import: what imports and replication need.
//   - fs: a bucket as an fs.FS.
//   - example: the examples of the documentation.
package client
