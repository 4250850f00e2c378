package state

// Rule names one check that prevents data loss when blocks are deleted. Code asks
// Machine.enforces before it applies such a check. In a normal build, enforces always
// returns true and costs nothing. A build with the tag `mutants` can switch a rule off, so
// that tests see what happens without it (make mutants).
type Rule uint8

// reclamation.md (Why each rule) tells for each rule how data is lost without it.
//
// A claim is a node's write acknowledgement for a copy. A block's floor is the version below which claims are rejected.
// The letters are those of reclamation.md: Q is the write quorum, R the replication factor, u the version of a copy, t
// the version of a condemnation or drop, and W the reap watermark.
const (
	// QuorumOnLive: to reference an existing (live or unreferenced) block, a commit needs a write quorum of non-suspect
	// copies.
	QuorumOnLive Rule = iota + 1
	// Membership: write acknowledgements, reports and commands about a node that is not a cluster member are ignored.
	Membership
	// LostNamesVersion: a report of a lost copy removes the copy only if it is recorded at exactly the reported
	// version.
	LostNamesVersion
	// LostRaisesFloor: once a copy is reported lost, acknowledgements from before the report are rejected.
	LostRaisesFloor
	// FloorOnLive: for a live or unreferenced block, a commit rejects write acknowledgements older than the block's
	// fencing version (floor).
	FloorOnLive
	// FloorOnCondemned: for a block marked for deletion, a commit rejects write acknowledgements older than that
	// decision.
	FloorOnCondemned
	// FloorOnCopied: a write acknowledgement older than the block's fencing version (floor) is never recorded as a
	// copy, even when a node responds "kept" to a delete order.
	FloorOnCopied
	// FloorNoRow: for a block without a record, a commit rejects write acknowledgements older than the garbage
	// collection watermark.
	FloorNoRow
	// WatermarkRaised: a deleted block's record is removed only once the garbage collection watermark has reached the
	// version at which the block was marked for deletion. Both may happen in one log entry.
	WatermarkRaised
	// WatermarkMax: the garbage collection watermark never decreases.
	WatermarkMax
	// RowFloorIsWatermark: a new block record starts with the garbage collection watermark as its floor, the version
	// below which write acknowledgements are rejected.
	RowFloorIsWatermark
	// ReviveKeepsT: when a block marked for deletion becomes live again, its outstanding deletes keep their original
	// version (t), so they cannot remove newer copies.
	ReviveKeepsT
	// DropGuard: a surplus copy is deleted only if the non-suspect copies on the block's target nodes still meet its
	// replication factor.
	DropGuard
	// UnreferenceCursor: a job's batch of reference releases applies only if it starts at the job's cursor, so a retry
	// releases nothing twice.
	UnreferenceCursor
	// KeptClearsPending: a node that responds "kept" to a delete order has acknowledged the
	// order.
	KeptClearsPending
	// RegisterIncarnation: write acknowledgements from before a node's last restart are rejected.
	RegisterIncarnation
	// RegisterCounts: a disk is treated as rolled back if its counter of acknowledged writes is lower than the one
	// recorded in the log.
	RegisterCounts
	// DistinctNodes: a quorum counts each node once.
	DistinctNodes
	// GenerationFloor: write acknowledgements from before the last disaster recovery (an earlier generation) are
	// rejected.
	GenerationFloor
	// StrayCounted: an accepted write acknowledgement from any member node is recorded as a copy, even if the layout
	// places the block elsewhere.
	StrayCounted
	// RemoveAtOnce: a node stops being a member with the log entry that removes it, without waiting for the cleanup of
	// the block records that list it.
	RemoveAtOnce
	// RemoveGuard: a node is removed only if every referenced block keeps a write quorum of non-suspect copies.
	RemoveGuard
	// SuspectUntrusted: while a check of a node's file list (inventory) is outstanding, its copies from before the
	// check was requested are not relied on.
	SuspectUntrusted
	// DropRaisesFloor: deleting a surplus copy fences off the block's older write acknowledgements, so that none can
	// record the copy again.
	DropRaisesFloor
	// ExactlyOnce: each sequence number of a client session runs at most once.
	ExactlyOnce
	// SessionOpening: a request carries the log version at which its client session was opened, so it cannot run in
	// another session with the same id.
	SessionOpening
	// DropTargets: only copies on a block's target nodes justify deleting a surplus copy, so not those on nodes that
	// are draining or have long been down.
	DropTargets
	// DrainedGuard: a node is reported as drained only when it has no recorded copies and no outstanding deletes.
	DrainedGuard
	// MaintenanceGuard: an operator may stop a node only if no other node is stopped and every referenced block keeps a
	// write quorum of non-suspect copies.
	MaintenanceGuard
	// AwayMarked: a block with a copy on a node that is away (draining, or down for long)
	// is marked to be moved.
	AwayMarked
	// SurplusMarked: a block that gets more copies than its replication factor asks for is marked,
	// so that the surplus is dropped.
	SurplusMarked
	// QuorumOfHighest: a commit needs the quorum that belongs to the highest replication factor
	// that any reference to the block asks for.
	QuorumOfHighest
	// DropByHighest: Drop leaves at least as many copies as the highest replication factor that any
	// reference asks for.
	DropByHighest
	// ObjectKeepsRedundancy: an object's references ask for the replication factor that its bucket
	// had when they were made.
	ObjectKeepsRedundancy
	// PrefixUpto: a job on a prefix does not delete or replace objects that were written
	// after it began.
	PrefixUpto
	// TrashKeepsReferences: an object in the trash keeps its references to blocks.
	TrashKeepsReferences
	// ExpiryInTime: a lifecycle rule expires no object before it reaches the rule's age, measured by the log's
	// monotonic elapsed time.
	ExpiryInTime
	// ExpiryAfterDate: no object expires before the proposer's wall clock has passed the expiration date that S3 would
	// compute.
	ExpiryAfterDate
	// DateByEarlierClock: a lifecycle rule's date is converted to the log's elapsed time using the earlier of the
	// leader's and the client's clock.
	DateByEarlierClock
	// ExpiryChecksFilter: an object expires only if it still matches the lifecycle rule's tag and size filters.
	ExpiryChecksFilter
	// AgeFromReplacement: a noncurrent version ages from its replacement, not from its put.
	AgeFromReplacement
	// ExpiryKeepsNewer: a noncurrent version expires only while enough newer ones stay.
	ExpiryKeepsNewer
	// MarkerKeepsHiding: the newest delete marker of a name expires only if it hides no version.
	MarkerKeepsHiding
	// ExpiryObeysPause: no object expires while an operator or a metadata restore has paused lifecycle expiry.
	ExpiryObeysPause
	// OneLeadersTime: once a Raft term's leader has recorded elapsed time in the log, commands proposed in another term
	// are refused.
	OneLeadersTime
	// TrashInTime: a leader cannot delete an object from the trash before its time has
	// passed. The log itself counts that time.
	TrashInTime
	// SameRequest: a different request that reuses a client session's sequence number does not get the result stored
	// for that number.
	SameRequest
	// CopyNamesVersion: blocks are copied from an object only while it has the version that
	// the copy began with.
	CopyNamesVersion
	// MoveNamesVersion: a commit that moves an object deletes the source only if the source still has the expected
	// version.
	MoveNamesVersion
	// CopyAwaitsQuorum: an object that a job copies becomes visible only after each of its blocks has had a write
	// quorum of non-suspect copies.
	CopyAwaitsQuorum
	// BackupKeepsBlocks: a block that lost its last reference after the newest complete backup began is not garbage
	// collected.
	BackupKeepsBlocks
	// PinFromBegin: completing a metadata backup allows the collection of blocks that were unreferenced before the
	// backup began, but not of those unreferenced while it ran.
	PinFromBegin
	// RestoreAwaitsBackup: after a disaster recovery, no block is deleted until a new metadata backup is complete.
	RestoreAwaitsBackup
	// SilentNodesCount: an automatic replication factor or quorum counts nodes that are down.
	SilentNodesCount
	// QuorumAcrossZones: in a zone-aware cluster with at least three zones, a write quorum spans two.
	QuorumAcrossZones
	// ZonesMarked: in a zone-aware cluster, a block whose copies span fewer zones than its target nodes is marked to be
	// moved.
	ZonesMarked
	// UsageBehindCursor: during the initial usage scan, only changes to rows that the scan has passed update the usage.
	UsageBehindCursor
	// QuotaHolds: no write, except for a recovery, makes a bucket grow above its quota.
	QuotaHolds
	// ChangeMovesTags: a change of an object's tags changes the tag index too.
	ChangeMovesTags
	// TrimRaisesFloor: trimming events from a change feed expires all cursors that point before those events.
	TrimRaisesFloor
	// ExpiryAwaitsReaders: lifecycle rules remove no object version that a registered feed reader has yet to consume.
	ExpiryAwaitsReaders
	// DeliveryNotesGap: a webhook delivery that skips events already trimmed from the change feed must record the gap.
	DeliveryNotesGap
	// EventsKeepTheirRules: an undelivered event is filtered by the notification rules that applied when it occurred.
	EventsKeepTheirRules
	// DropLeavesUp: deleting a surplus copy leaves enough copies on nodes that are up.
	DropLeavesUp
	// HistoryKeepsReferences: a noncurrent object version keeps its references to blocks.
	HistoryKeepsReferences
	// MoveLeavesReferences: a move does not take over the references of a source that stays as a
	// noncurrent version.
	MoveLeavesReferences
	// OnlyNullIsReplaced: while versioning is suspended, a put or delete keeps a version that has an id.
	OnlyNullIsReplaced
	// PromotionTakesVersion: an object version that becomes current again takes a new log version.
	PromotionTakesVersion
	// SnapshotPins: an object that a snapshot needs keeps its references when it leaves its bucket and the trash.
	SnapshotPins
	// PinSinceFirstPut: a snapshot retains an object if the snapshot was taken after the content was first written,
	// even if that was outside the last period in which the object was current.
	PinSinceFirstPut
	// NextSnapshotPins: when a snapshot is deleted, the objects that another one needs stay.
	NextSnapshotPins
	// MoveLeavesPinned: a move does not take over the references of a source that a snapshot needs.
	MoveLeavesPinned
	// SnapshotIsReadable: a snapshot of an earlier version is made only while the bucket can be read at it.
	SnapshotIsReadable
	// ShadowKeepsSpan: an object that becomes noncurrent or is undeleted leaves a record of when it was current.
	ShadowKeepsSpan
	// ShadowInTime: that history record is kept for the bucket's trash retention period, in counted time.
	ShadowInTime
	// DiscardRaisesHorizon: once an object's history entry is discarded, point-in-time reads of its bucket from before
	// that entry's end are refused.
	DiscardRaisesHorizon
	// TrashBeginsHorizon: a bucket cannot be read at a version from before its trash was turned on.
	TrashBeginsHorizon
	// CopyNeedsItsPast: a restore or point-in-time copy job makes no further progress once its source point in time is
	// no longer readable.
	CopyNeedsItsPast
	// DecisionNamesBucket: a command is refused if a bucket's access rules have changed since it was allowed.
	DecisionNamesBucket
	// DecisionNamesObject: a command is refused if an object, whose tags or ACL have allowed it, has changed since.
	DecisionNamesObject
	// NewRulesEndJob: a job that copies, moves or deletes a prefix stops once the access rules of its buckets change.
	NewRulesEndJob
	// CountIndexesTags: the usage scan after an upgrade adds the tags of older objects to the index.
	CountIndexesTags
	// ImportSparesLocal: an import replaces, hides or changes a locally written object only if explicitly asked to.
	ImportSparesLocal
	// ImportedIdsStayUnique: a new version does not get the id of an imported version of its name.
	ImportedIdsStayUnique
	// CursorMovesOnce: an import runs only if its cursor has the version that the importer has seen.
	CursorMovesOnce
	// LockHolds: a version with a legal hold or a running retention does not leave its bucket.
	LockHolds
	// LockCountsTime: an object lock retention lasts until its full duration has passed in the log's monotonic elapsed
	// time.
	LockCountsTime
	// LockKeepsDate: a retention runs until the proposer's clock has passed its date.
	LockKeepsDate
	// LockFromEarlierClock: the duration of a retention begins at the earlier of the client's and the
	// leader's time.
	LockFromEarlierClock
	// ExtensionKeepsDue: extending an object lock's retention date never shortens its deadline in the log's elapsed
	// time.
	ExtensionKeepsDue
	// RetentionOnlyGrows: an active retention keeps its mode and is never shortened, unless the request may bypass it.
	RetentionOnlyGrows
	// ComplianceNeverYields: only a governance retention can be bypassed.
	ComplianceNeverYields
	// DefaultRetention: a new version without a retention gets its bucket's default, whatever command
	// stores it.
	DefaultRetention
	// LockKeepsVersioning: the versioning of a bucket with object lock cannot be suspended.
	LockKeepsVersioning
	// LockKeepsRedundancy: with object lock, only break-glass mode lowers the cluster's replication factor or
	// quorum, or converts a locked version to something weaker.
	LockKeepsRedundancy
	// LockKeepsNodes: with object lock, only break-glass mode accepts the loss of a node that is needed.
	LockKeepsNodes
	// RestoreKeepsLocks: after a restore of a cluster that has had object lock, only break-glass mode
	// resumes deletes.
	RestoreKeepsLocks
	// NodesRememberLocks: metadata restored from before object lock was first used learns from the blockservers that
	// the cluster has used it.
	NodesRememberLocks
	// StripeHolds: a block stays live while it is in a stripe.
	StripeHolds
	// ParityTwice: a parity block is relied on only once a second node has independently computed the same hash.
	ParityTwice
	// PieceHasForm: a write acknowledgement records a shard, or raises its version, only if the checksum of the stored
	// encoding (form) matches the stripe's.
	PieceHasForm
	// OnePiecePerNode: a node holds at most one shard of a stripe.
	OnePiecePerNode
	// SealNeedsWhole: a stripe is declared complete (sealed) only if all its shards are on target nodes and none is
	// suspect.
	SealNeedsWhole
	// Spread: with several zones, a k+m stripe is not declared complete (sealed) while one zone holds more than m of
	// its shards.
	Spread
	// PieceStays: a stripe's shard is never deleted as a surplus copy.
	PieceStays
	// DropNeedsWhole: an erasure-coded block keeps the cluster's number of copies unless its stripe is sealed and still
	// has all its shards.
	DropNeedsWhole
	// CommitByStrength: a commit on an erasure-coded block needs a stripe with as much redundancy as the write quorum.
	CommitByStrength
	// LostEndsPiece: when the copy that serves as a shard is lost, the stripe loses that shard.
	LostEndsPiece
	// RemoveCountsStripes: a node is not removed if that would leave a stripe with less redundancy than a write quorum.
	RemoveCountsStripes
	// DissolveGuard: a stripe is dissolved only if each block that objects use has its copies, or another whole stripe.
	DissolveGuard
	// BornWhole: a stripe encoded during an upload is accepted only if all its shards are on target nodes and none is
	// suspect.
	BornWhole
	// BornOnDistinct: no node holds two shards of a write-time stripe.
	BornOnDistinct
	// BornSpread: with several zones, a write-time stripe is refused if one zone has more than m of its shards.
	BornSpread
	// FloorForParity: in a stripe encoded during an upload, write acknowledgements older than a block's fencing version
	// (floor) are rejected for parity blocks too.
	FloorForParity
	// BornIsNew: a write-time stripe may contain only blocks that the metadata does not know yet.
	BornIsNew
	// ClaimSealsForm: each data shard of a stripe encoded during an upload needs a write acknowledgement whose checksum
	// of the stored encoding (form) matches the stripe's.
	ClaimSealsForm
	// BornIsPrivate: a client's upload is not deduplicated against a stripe that another upload encoded, until that
	// stripe's parity is verified.
	BornIsPrivate
	// SharedKeepsCopies: if a client uploads a block that is already in an unverified stripe, the new copies are kept
	// until that stripe is verified and sealed.
	SharedKeepsCopies
	// UncheckedIsPrivate: no commit relies on a stripe that was retired before a parity check verified it.
	UncheckedIsPrivate
	// BornParityTwice: a write-time stripe is sealed only by a parity check that yields the same checksums and hashes.
	BornParityTwice
	// DropNeedsSealed: a stripe encoded during an upload does not justify deleting a block's copies until the stripe is
	// verified and sealed.
	DropNeedsSealed
	// CopyOwnsInline: the copy of a small object gets its own row of content, which outlives the source.
	CopyOwnsInline
	// RecoveryMovesContent: under a quota, a restore or an undo moves content out of the trash or a snapshot, so it counts once.
	RecoveryMovesContent
	// RecoveryMovesOnlyIntact: while blocks may be lost, it copies the content instead, which notices a damaged object.
	RecoveryMovesOnlyIntact
	// RecoveryPassesQuota: a restore or an undo may exceed a quota.
	RecoveryPassesQuota
	// RecoveryIsBounded: only an operator's restore or undo takes the usage above twice the quota.
	RecoveryIsBounded
	// LossLeavesGap: a time is not read from object versions if one of that time was removed, or was put back later.
	LossLeavesGap
	// UndoNeedsLink: an undo leaves a name alone, and reports it, if the version that its senders have replaced is gone.
	UndoNeedsLink
	// UndoSparesTags: below feature level 11, an undo keeps a version of its senders whose tags or ACL somebody else has changed.
	UndoSparesTags
	// UndoSkipsUndone: changes that a restore or an undo has taken back do not stop a later undo.
	UndoSkipsUndone
	// UndoNoticesChange: an undo that needs several steps for a name begins again if the name has changed in between.
	UndoNoticesChange
	// WeakeningNeedsConsent: a conversion leaves an object that would survive fewer failures, unless an operator has accepted that.
	WeakeningNeedsConsent
	// ConsentEndsWithItsTarget: that consent does not pass to the conversion to another redundancy.
	ConsentEndsWithItsTarget

	ruleEnd
)
