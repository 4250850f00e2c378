// Package state is the metadata state machine. It holds all metadata in one ordered table.
// Only entries of the Raft log change the table, so all replicas hold the same rows.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A log entry is a list of commands ([record.Entry]). [Machine.Apply] runs the commands in
// order on an overlay of the table. Then it writes all changed rows as one sorted, atomic
// batch, together with the entry's index and term, the counters and the running digest.
//
// # Terms
//
//   - A version is a logical timestamp: a generation, which each disaster recovery raises, and a counter.
//   - A claim is a blockserver's acknowledgement that it has stored a block. A believed claim is one that apply
//     accepts, and records as a counted copy.
//   - To condemn a block is to mark it for deletion. To reap it is to remove its record afterwards.
//   - A drop is the pending deletion of one surplus copy.
//   - A block's floor is the version below which no claim for it is accepted (reclamation.md).
//   - A hold pins blocks against garbage collection during a read or write. It is not S3's legal hold.
//   - A span is a history entry: the range of versions in which an object was current.
//     A shadow is a span without block references of its own.
//   - A sweep is the scan that finds the blocks to rebalance. It marks those that are not on their target (wanted)
//     nodes.
//   - Adoption migrates a bucket's S3 settings from the format of earlier gateways into this state.
//   - The counted time is the monotonic time that successive leaders have recorded in the log.
//
// # Files
//
// Files are named FEATURE_VERB, and so are their tests. Within a feature, a file applies
// commands, reads, or checks invariants. Reads work on any [Reader]: the live table or a view.
// [Check] runs the *_check.go files over a whole table. The prefixes:
//
//   - core: the machine, the list of commands, feature levels, table keys and the counted time.
//   - cluster: bootstrap, metaservers, the replication factor, digests and status.
//   - session: client sessions, which make retried requests idempotent.
//   - object: commit, delete, lookup, listing, inline content, tags and ACLs with their history, and holds.
//   - upload: long block lists, and multipart uploads.
//   - version: bucket versioning, delete markers, and what they tell of a past time.
//   - trash: deleted objects, undelete, and emptying the trash.
//   - snapshot: snapshots, their schedules, point-in-time reads and restores.
//   - sender: who has changed each object.
//   - undo: the job that takes back the changes of some senders.
//   - bucket: creating, changing, handing over, deleting and adopting buckets.
//   - website: the snapshot from which a static website is served.
//   - quota: usage and quotas.
//   - limit: the stored quotas and rate limits of owners, users and keys.
//   - lock: object lock.
//   - lifecycle: lifecycle rules and expiry.
//   - feed: change feeds and their readers.
//   - webhook: webhooks, notification rules and deliveries.
//   - import: versions from other stores, and the cursors of imports.
//   - replication: a second site's standby keys and identities, and the status of its replicated buckets.
//   - prefix: jobs that delete, copy or move a prefix.
//   - block: references, copies, garbage collection and damage.
//   - stripe: erasure coding.
//   - work: the queue of background work, and its settings.
//   - node: registering, draining and removing blockservers.
//   - layout: where blocks belong, zones, and the sweeps that move blocks there.
//   - key: access keys.
//   - identity: users, groups, roles, named policies and providers, sign-ins, and the revocation of STS sessions.
//   - access: bucket policies and ACLs, as authorization reads them and apply checks them again; the cluster's rules of access.
//   - cert: certificates, the certificate authority (CA) and join tokens.
//   - encryption: which members encrypt their folders, and the requirement that all do.
//   - backup: metadata backups, and recovery from them.
//   - audit: the audit log.
//
// docs/internals/reclamation.md gives the rules for references, copies and deletes. It defines
// terms such as claim, floor and condemn, and says why each rule is needed.
//
// # Commands
//
// A command first reads and decides, then changes rows. So a refused command changes nothing. A command carries the
// facts that its proposer decided on, and apply checks them again. Apply also checks the command's form and limits,
// since log entries are untrusted input. When a command has many items, one bad item does not refuse the others: stale
// items, and items that do not fit into the entry any more, are ignored. Each entry may touch only a limited number of
// rows, its row budget.
//
// A client gives each request of its session a sequence number. The session stores the first result for each number,
// even a refusal, and a retry gets that stored result. To have a request evaluated afresh, the client uses a new
// number.
//
// # Block records and the schedule
//
// Only block_draft.go changes block records. It also updates everything that is derived from
// them: the counters, each node's count of critical blocks, and the schedule index
// (work_index.go). The index has one row for each piece of work that a record implies. A
// live block with all its copies has no row there. When work fails, its row gets a later
// due time. Nothing else is stored about work, so a new leader starts from the same index.
//
// Two things decide where blocks belong ([WantedNodes]): the layout, whose table package
// placement computes, and the list of nodes that are away. When either changes, a sweep
// (layout_sweep.go) looks at every record in hash order and marks the blocks whose copies are in
// the wrong place. A mark is work of class [ClassMove]. Each step of a sweep uses the
// placement of that moment, so a newer sweep replaces an older one. A sweep is done when it
// has looked at every record and no record is marked any more. Each replication factor has its own
// table, so a change of a block's replication factor marks its misplaced copies at once (block_draft.go).
//
// The cluster's replication factor and write quorum can change at any time, by a command or automatically as nodes join
// and leave (cluster_autoredundancy.go). A cluster with automatic values also keeps copies in different zones when
// spare nodes replace unavailable ones (layout_zones.go).
//
// # Stripes
//
// A bucket may ask for an erasure code (stripe_codes.go). Its blocks then join stripes, which
// docs/internals/stripes.md describes. A block's record repeats its part of each stripe
// (stripe_links.go), so marks and sweeps move shards as they move copies. Only stripe_draft.go
// changes the rows of stripes. stripe_strength.go expresses a stripe's redundancy in copies. When a bucket's
// code or replication factor changes, a conversion changes what the references of its objects ask for (stripe_convert.go).
//
// # Audit
//
// The audit (audit_write.go) lists what commands removed: an object, the last reference to a
// block, a block, a copy, a node. The log entry that removes something also writes its
// audit row. The audit has a maximum size: new rows push out the oldest.
//
// # Invariants
//
// Tests check the invariants after every step. [Rule] names the checks that safety depends
// on. `make mutants` switches off one rule at a time and expects the tests to fail.
//
//   - references: the references of objects (current, noncurrent, in the trash or kept for a snapshot), uploads, holds and jobs,
//     counted per hash, equal the reference counts of the block records.
//   - phases: a block is live if and only if it is referenced or in a stripe. A condemned
//     block has neither copies nor drops. Only condemned blocks have pending nodes.
//   - floors: no stored version is above the current log version, and no pending deletion of a copy is above its
//     block's fencing version (floor).
//   - drops: if a node has yet to acknowledge the deletion of a copy, any copy recorded on that node has at least the
//     deletion's version.
//   - schedule: the index holds exactly the rows that block records and stripes imply.
//   - codes, stripes: the cluster knows every code in use. Stripes and the links of their blocks
//     agree. Each shard is a counted copy, on a node of its own.
//   - critical, holders: each node's counts of critical blocks, copies and outstanding
//     deletes equal a recount.
//   - nodes: copies, drops and pending lists name only nodes that the log has admitted.
//   - layout: every partition names distinct nodes on which blocks may be placed.
//   - settings: an automatic replication factor or quorum equals the value derived from the nodes.
//   - layouts, sweeps: only a limited number of old layouts and rebalancing scans is kept. Only the latest scan can be
//     running, and only while it has work left.
//   - marks: only live blocks are marked for rebalancing. A block that the running scan has visited is either marked or
//     correctly placed. After a scan has finished, the same holds for every block with a copy on a draining node.
//   - sessions: no session was opened above the current version. Every result row belongs
//     to an open session and lies in its window of sequences.
//   - uploads: the batches (pages) of a long block list are contiguous, and belong to a staged upload, object, job or
//     pending copy.
//   - holds: the blocks of all held content are referenced, either by an object or by a block hold.
//   - trash: a trashed object is whole and has exactly one row in the index by due time.
//   - versions: the newest version of a name is its current object or a delete marker. A name
//     has at most one null version. Only buckets with versioning have a history.
//   - snapshots: only explicitly created buckets have snapshots, and the snapshot index and counts match them.
//   - published: a published snapshot and its bucket name each other, and that bucket has no objects of its own.
//   - forks: a running fork, its bucket and its snapshot name each other.
//   - spans: each history entry waits for its expiry, for a snapshot's deletion, or for the cleanup after that
//     deletion. Some row holds the block references of every readable shadow.
//   - inline content: each row of content belongs to exactly one object (current, noncurrent, in the trash or kept for a
//     snapshot), and has its size. No object or readable shadow lacks its content.
//   - dates: the date-to-version index has exactly the latest rows of each resolution, and their versions ascend.
//   - buckets: a bucket's row differs from the default settings, and lists exactly its rows of
//     settings. Only a bucket that is created, or frozen for its adoption, has such rows.
//   - deleted buckets: their version ranges do not overlap, and each counts exactly the objects that it has left in the
//     trash, at least one.
//   - feeds: a bucket has a running feed exactly if its row says so. Its events are numbered without
//     gaps up to the last one written, and none above the floor is deleted.
//   - webhooks: a bucket has a delivery for exactly the webhooks that its rules name. These are
//     registered and allow the bucket, and its feed runs.
//   - attributes: tags and ACLs are valid. An object has an ACL only if its bucket was explicitly created, or is frozen
//     for a settings migration.
//   - tags: the index has exactly the tags of the current objects, up to the cursor of the initial usage scan.
//   - usage: the usage of each bucket equals a recount, up to the cursor of the initial usage scan.
//   - locks: only versions in buckets with object lock have locks. These buckets have versioning
//     enabled, and the cluster's row counts them.
//   - lifecycle: a bucket's row records when its lifecycle rules were stored if and only if it has such rules.
//   - objects, jobs: their content is whole, and a job has something left to do.
//   - imports: an imported version has a valid id of its own, and cursors belong to created buckets.
//   - prefixes: in the range that a prefix delete or move has already processed, no object is left that it should have
//     removed. Each pending copy belongs to a running job.
//   - audit: rows have known kinds and no version above the current one, and the cluster's
//     row names the oldest of them.
//   - join tokens: none has exceeded its allowed number of uses.
//   - keys: the cluster's row counts them, and each has an encrypted secret and valid grants.
//   - identities: identities and users' access keys refer only to identities of the same tenant. The index and the
//     counts match the rows.
//   - senders: they are numbered without gaps, the index finds each, and objects name only senders that exist.
//   - counters: the counters that apply maintains equal a recount.
//
// # Purity
//
// The package has no I/O of its own, no clock (each command carries its time), no randomness, no goroutine, no lock and no
// global variable that changes. It never iterates over a Go map. So two replicas that apply
// the same entries hold the same rows, bit for bit, and the same digest. The digest covers
// every changed row and the digest before it. Text for people (the detail of an error) is
// never stored, so builds with different texts still agree.
package state
