package protocol

// Every limit that two roles rely on. limits_test.go asserts how they relate.
const (
	// MaxBlockSize bounds the uncompressed bytes of one block.
	MaxBlockSize = 16 << 20
	// DefaultBlockSize applies to content-defined chunking, and in clusters that have no block size set.
	DefaultBlockSize = 1 << 20
	// NewClusterBlockSize is the block size of a cluster that the ashlar command creates.
	NewClusterBlockSize = 4 << 20
	// MinBucketBlockSize and MaxBucketBlockSize bound the block size that a bucket may ask for.
	MinBucketBlockSize = 128 << 10
	MaxBucketBlockSize = 8 << 20
	// MaxStoredSize bounds the compressed form of one block. If the content does not
	// shrink, zstd adds a small frame header and at most 3 bytes per 128 KiB.
	MaxStoredSize = MaxBlockSize + 64<<10
	// MaxZstdWindow bounds the zstd window, so that every client can decode the block
	// (RFC 9659).
	MaxZstdWindow = 8 << 20
	// MaxInlineSize is the size of the largest object that is stored in metadata at feature
	// level 1. From level 2 on, it is MaxInlineSizeLevel2.
	MaxInlineSize       = 3 << 10
	MaxInlineSizeLevel2 = 4 << 10
	// MaxBucketLength and MinBucketLength bound a bucket's name, in bytes.
	MaxBucketLength = 63
	MinBucketLength = 3
	// MaxNameLength bounds an object's name, in bytes of UTF-8.
	MaxNameLength = 1024
	// MaxContentTypeLength bounds a content type, in bytes.
	MaxContentTypeLength = 255
	// MaxUserMetadata bounds the sum of all user metadata keys and values. Ashlar's own keys do not count.
	MaxUserMetadata = 2 << 10
	// MaxOwnMetadata bounds the sum of Ashlar's own metadata keys and their values. These keys begin with "ashlar-" or "s3:".
	MaxOwnMetadata = 4 << 10
	// MaxLabels bounds the labels of an object, which hold the tags and the ACL of an upload from before its bucket was
	// adopted.
	MaxLabels = 24 << 10
	// MaxObjectTags and MaxBucketTags bound the number of tags, MaxTagKey and MaxTagValue the
	// characters of one. These limits are those of S3, and so is MaxACLEntries.
	MaxObjectTags = 10
	MaxBucketTags = 50
	MaxTagKey     = 128
	MaxTagValue   = 256
	MaxACLEntries = 100
	// MaxOwnerLength bounds the name of an owner, in bytes.
	MaxOwnerLength = 128
	// MaxCORSSize bounds the CORS rules of a bucket, in bytes of JSON.
	MaxCORSSize = 192 << 10
	// MaxWebsiteSize bounds the website configuration of a bucket, in bytes of JSON.
	MaxWebsiteSize = 128 << 10
	// MaxWebsiteRollbacks is how many earlier snapshots of its website a bucket remembers.
	MaxWebsiteRollbacks = 10
	// MaxAdoptItems bounds the legacy settings that one step of a bucket's settings migration copies or deletes.
	MaxAdoptItems = 100
	// MaxListPage bounds one page of a listing, prefixes included.
	MaxListPage = 1000
	// MaxFindRows bounds the rows that one page of a search examines. Large rows count several times.
	MaxFindRows = 10_000
	// MaxFindBytes is the size at which a page of a search takes no more objects.
	MaxFindBytes = 4 << 20
	// MaxPatternLength bounds the pattern of a search by name, in bytes.
	MaxPatternLength = 256
	// MaxDeleteBatch bounds the names of one delete request.
	MaxDeleteBatch = 100
	// MaxTrashBatch bounds the objects that one step removes from the trash.
	MaxTrashBatch = 100
	// MaxTrashKeepMs bounds how long a bucket's trash keeps objects, in milliseconds: ten
	// years.
	MaxTrashKeepMs = 10 * 365 * 24 * 60 * 60 * 1000
	// MaxSnapshots bounds the snapshots of one bucket.
	MaxSnapshots = 1000
	// MaxSnapshotName bounds the name of a snapshot, in bytes.
	MaxSnapshotName = 64
	// MaxGraceMs bounds how long a block without references is kept, in milliseconds: the
	// range of a time.Duration, 292 years.
	MaxGraceMs = (1<<63 - 1) / 1_000_000
	// MaxEntrySize bounds one log entry, in bytes.
	MaxEntrySize = 256 << 10
	// MaxEntryRows bounds the rows that one log entry reads or writes.
	MaxEntryRows = 4096
	// MaxBlocksPerPage bounds the blocks of one commit, upload page or claims request, so
	// that a page always fits into one log entry: MaxRowsPerBlock rows for each block,
	// and the rows of MaxNodes.
	MaxBlocksPerPage = 200
	// MaxRowsPerBlock bounds the average number of rows that a page touches for each block. These are the block's
	// record, a row for its missing copies, a row for the move that it needs, and the rows of earlier work for the
	// block. Postponed work has two rows. A block that was marked for deletion and becomes live again has the most
	// rows, because every node that acknowledges it still has a pending delete.
	MaxRowsPerBlock = 1 + 2 + 2*MaxClaimsPerBlock
	// MaxClaimsPerBlock bounds the write acknowledgements sent for one block.
	MaxClaimsPerBlock = 5
	// MaxCopySources bounds the sources from which one page of an upload is copied.
	MaxCopySources = 100
	// MaxPagesPerUpload bounds an object to 45,000 pages of 200 blocks.
	MaxPagesPerUpload = 45000
	// MaxUnreferenceStep bounds the references that one Unreference entry removes.
	MaxUnreferenceStep = 1000
	// MaxPrefixJobs bounds the prefix jobs (client.DeletePrefix, CopyPrefix and MovePrefix)
	// that run at once.
	MaxPrefixJobs = 64
	// MaxEndedPrefixJobs bounds the prefix jobs that stay listed after their end.
	MaxEndedPrefixJobs = 100
	// MaxPrefixStep bounds the names that one step of a prefix job examines.
	MaxPrefixStep = 1000
	// MaxPendingCopies bounds the objects that one prefix job has begun to copy and not
	// finished.
	MaxPendingCopies = 100
	// MaxCopyFailures bounds the objects that a prefix job names because it could not copy
	// them. It counts all of them.
	MaxCopyFailures = 10
	// MaxUndoSenders bounds the keys, users and roles that one undo names.
	MaxUndoSenders = 32
	// MaxAuditRows bounds the rows that the audit log can be set to keep;
	// DefaultAuditRows is the default.
	MaxAuditRows     = 1_000_000
	DefaultAuditRows = 100_000
	// MaxAuditBytes bounds the size of the audit log; the oldest rows are deleted first.
	MaxAuditBytes = 64 << 20
	// MaxAuditSummaries bounds the summaries that the audit log keeps of the rows that it has dropped.
	MaxAuditSummaries = 10_000
	// MaxAuditPage bounds the audit rows of one response.
	MaxAuditPage = 1000
	// MaxTouchBatch bounds the hashes of one touch or prepare request.
	MaxTouchBatch = 1000
	// MaxSources bounds the nodes that one copy order lists as sources of the block.
	MaxSources = 16
	// MaxInventoryPage bounds the items of one inventory page.
	MaxInventoryPage = 1000
	// SessionWindow bounds the open requests of one client session.
	SessionWindow = 64
	// MaxSessions bounds the client sessions that are open at once.
	MaxSessions = 16384
	// MaxUploadsPerSession bounds the uploads that one client session has open.
	MaxUploadsPerSession = 64
	// MaxHolds bounds the running reads and puts that pin blocks against garbage collection. Further ones continue
	// without a pin.
	MaxHolds = 16384
	// MaxNodes bounds the blockservers of a cluster, MaxDisks the disks of a node.
	MaxNodes = 1024
	MaxDisks = 64
	// MaxJoinTokens bounds the join tokens that can be used, MaxJoinTokenUses the uses of
	// one, and MaxJoinTokenKeepMs the time for which one is valid.
	MaxJoinTokens      = 100
	MaxJoinTokenUses   = 256
	MaxJoinTokenKeepMs = 30 * 24 * 3600 * 1000
	// MaxKeys bounds the keys of clients, MaxGrants what one key may do, and
	// MaxKeyNameLength the name that people give it, in bytes.
	MaxKeys          = 10_000
	MaxGrants        = 16
	MaxKeyNameLength = 128
	// MaxKeyKeepMs bounds the time after which a key expires, in milliseconds: ten years.
	MaxKeyKeepMs = 10 * 365 * 24 * 60 * 60 * 1000
	// MaxKeyPage bounds the keys of one response.
	MaxKeyPage = 100
	// MaxRevoked bounds the list of revoked certificates below feature level 3. From that level on, a list of this
	// length sheds the certificates of CAs that were replaced.
	MaxRevoked = 10_000
	// MaxRevokedLevel3 bounds the list of revoked certificates from feature level 3 on.
	MaxRevokedLevel3 = 100_000
	// MaxCertificateName bounds what the audit says about a certificate, in bytes.
	MaxCertificateName = 128
	// MaxMetaservers bounds the Raft group.
	MaxMetaservers = 7
	// MaxMetaRequest bounds the body of a request to a metaserver.
	MaxMetaRequest = 1 << 20
	// MaxMetaAnswer bounds the body of a metaserver's response at feature level 1.
	MaxMetaAnswer = 8 << 20
	// MaxMetaAnswerLevel2 is that bound from feature level 2 on.
	MaxMetaAnswerLevel2 = 16 << 20
	// MaxBatchRequests bounds the requests of one batch.
	MaxBatchRequests = 256
	// Partitions is the number of hash prefixes for which a layout lists nodes.
	Partitions = 4096
	// MaxGeneration bounds the generations of versions.
	MaxGeneration = 1 << 31
	// MaxMetGeneration bounds the effect of a generation that a node reports: a higher one
	// counts as MaxMetGeneration. So whatever a node reports, a higher generation can still
	// be started.
	MaxMetGeneration = 1 << 30
	// MaxGenerationStep bounds how far a new generation can be above the highest one before
	// it, or above MaxMetGeneration. So no single step can use up the numbers that are
	// left.
	MaxGenerationStep = 1 << 20
	// MaxRedundancy bounds the number of copies of a block (R).
	MaxRedundancy = 5
	// MaxAddressLength bounds a host:port address, MaxZoneLength the name of a zone.
	MaxAddressLength = 255
	MaxZoneLength    = 63
)

// Defaults of a new cluster.
const (
	// DefaultRedundancy is the number of copies of a block (R). DefaultQuorum is how many
	// of them must be acknowledged before a write succeeds (Q).
	DefaultRedundancy = 3
	DefaultQuorum     = 2
)
