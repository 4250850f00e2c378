package state

import (
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commands lists every command of the log. To add a command, add a line here with the
// feature level that introduces it, a file with its feature's prefix, and a sample in core_goldenlevel7_test.go.
// The order matters only for speed: the most frequent commands come first.
var commands = []command{
	&kind[pb.CommitRequest]{
		name: "commit", body: (*record.Command).GetCommit, validate: validateCommit, apply: (*applier).commitObject,
		call: (*pb.CommitRequest).GetCall, request: (*request).addCommit, levelOf: levelOfCommit,
		rows: rowsOfCommit, names: namesOfCommit,
	},
	&kind[pb.ClaimsRequest]{
		name: "copied", body: (*record.Command).GetCopied, validate: validateCopied, apply: (*applier).countClaims,
		rows: func(q *pb.ClaimsRequest) int { return fewRows + rowsOfBlocks(q.Blocks, q.Claims) },
	},
	&kind[record.Unreference]{
		name: "unreference", body: (*record.Command).GetUnreference, validate: validateUnreference, apply: (*applier).unreferenceBlocks,
		rows: func(q *record.Unreference) int { return fewRows + rowsOfUnreference(q) },
	},
	&kind[record.Deleted]{
		name: "deleted", body: (*record.Command).GetDeleted, validate: validateDeleted, apply: (*applier).acknowledgeDeletes,
		rows: func(q *record.Deleted) int { return 2*fewRows + rowsOfItem*len(q.Items) },
	},

	// Objects and buckets.
	&kind[pb.DeleteRequest]{
		name: "delete", body: (*record.Command).GetDelete, validate: validateDelete, apply: (*applier).deleteObjects,
		call: (*pb.DeleteRequest).GetCall, request: (*request).addDelete, names: namesOfDelete, rows: rowsOfDelete,
	},
	&kind[pb.DeleteRequest]{
		name: "delete-versions", level: 3, body: (*record.Command).GetDeleteVersions, validate: validateDeleteVersions, apply: (*applier).deleteObjects,
		call: (*pb.DeleteRequest).GetCall, request: (*request).addDelete, rows: rowsOfDelete,
	},
	&kind[pb.UndeleteRequest]{
		name: "undelete", body: (*record.Command).GetUndelete, validate: validateUndelete, apply: (*applier).undeleteObject,
		call: (*pb.UndeleteRequest).GetCall, request: (*request).addUndelete, names: namesOfUndelete,
	},
	&kind[record.PutBucket]{
		name: "put-bucket", body: (*record.Command).GetPutBucket, validate: validatePutBucket, apply: (*applier).putBucket,
		call: callOfPutBucket, request: (*request).addPutBucket,
	},
	&kind[pb.BucketCreateRequest]{
		name: "create-bucket", level: 3, body: (*record.Command).GetCreateBucket, validate: validateCreateBucket, apply: (*applier).createBucket,
		call: (*pb.BucketCreateRequest).GetCall, request: (*request).addCreateBucket, rows: rowsOfBucketChange[*pb.BucketCreateRequest],
	},
	&kind[pb.BucketUpdateRequest]{
		name: "update-bucket", level: 3, body: (*record.Command).GetUpdateBucket, validate: validateUpdateBucket, apply: (*applier).updateBucket,
		call: (*pb.BucketUpdateRequest).GetCall, request: (*request).addUpdateBucket, rows: rowsOfBucketChange[*pb.BucketUpdateRequest],
	},
	&kind[pb.BucketDeleteRequest]{
		name: "delete-bucket", level: 3, body: (*record.Command).GetDeleteBucket, validate: validateDeleteBucket, apply: (*applier).deleteBucket,
		call: (*pb.BucketDeleteRequest).GetCall, request: (*request).addDeleteBucket, rows: func(*pb.BucketDeleteRequest) int { return rowsOfBucket },
	},
	&kind[pb.BucketAdoptRequest]{
		name: "adopt-bucket", level: 3, body: (*record.Command).GetAdoptBucket,
		validate: validateAdoptBucket, apply: (*applier).adoptBucket, rows: rowsOfAdoptBucket,
	},
	&kind[pb.AttributesRequest]{
		name: "set-attributes", level: 3, body: (*record.Command).GetSetAttributes, validate: validateSetAttributes, apply: (*applier).setAttributes,
		call: (*pb.AttributesRequest).GetCall, request: (*request).addSetAttributes,
	},
	&kind[record.CountUsage]{
		name: "count-usage", level: 3, body: (*record.Command).GetCountUsage, validate: validateCountUsage, apply: (*applier).countUsage,
		rows: func(q *record.CountUsage) int { return fewRows + rowsOfCount + int(min(q.Count, MaxCountStep)) },
	},
	&kind[record.CountOwners]{
		name: "count-owners", level: 5, body: (*record.Command).GetCountOwners, validate: validateCountOwners, apply: (*applier).countOwners,
		rows: func(q *record.CountOwners) int { return fewRows + int(min(q.Count, protocol.MaxListPage)) },
	},
	&kind[pb.LockRequest]{
		name: "set-lock", level: 3, body: (*record.Command).GetSetLock, validate: validateSetLock, apply: (*applier).setLock,
		call: (*pb.LockRequest).GetCall, request: (*request).addSetLock,
	},
	&kind[pb.ImportRequest]{
		name: "import", level: 3, body: (*record.Command).GetImport, validate: validateImportStep, apply: (*applier).importStep,
		call: (*pb.ImportRequest).GetCall, request: (*request).addImportStep, rows: func(*pb.ImportRequest) int { return 2*fewRows + rowsOfImport },
	},
	&kind[pb.LastResortRequest]{name: "last-resort", level: 3, body: (*record.Command).GetLastResort, apply: (*applier).breakGlass},
	&kind[record.Expire]{name: "expire", level: 3, body: (*record.Command).GetExpire, validate: validateExpire, apply: (*applier).expire, rows: rowsOfExpire},
	&kind[pb.FeedReaderRequest]{
		name: "set-feed-reader", level: 3, body: (*record.Command).GetSetFeedReader, validate: validateSetFeedReader, apply: (*applier).setFeedReader,
	},
	&kind[record.TrimFeed]{
		name: "trim-feed", level: 3, body: (*record.Command).GetTrimFeed, validate: validateTrimFeed, apply: (*applier).trimFeed,
		rows: func(*record.TrimFeed) int { return fewRows + MaxFeedTrim },
	},
	&kind[record.Webhook]{name: "put-webhook", level: 3, body: (*record.Command).GetPutWebhook, validate: validatePutWebhook, apply: (*applier).putWebhook},
	&kind[pb.WebhookRemoveRequest]{name: "remove-webhook", level: 3, body: (*record.Command).GetRemoveWebhook, apply: (*applier).removeWebhook},
	&kind[record.AdvanceDelivery]{name: "advance-delivery", level: 3, body: (*record.Command).GetAdvanceDelivery, apply: (*applier).advanceDelivery},
	&kind[pb.WebhookSkipRequest]{name: "skip-delivery", level: 3, body: (*record.Command).GetSkipDelivery, apply: (*applier).skipDelivery},
	&kind[record.EmptyTrash]{
		name: "empty-trash", body: (*record.Command).GetEmptyTrash, validate: validateEmptyTrash, apply: (*applier).emptyTrash,
		call: callOfEmptyTrash, request: (*request).addEmptyTrash, names: namesOfEmptyTrash,
		rows: func(q *record.EmptyTrash) int { return fewRows + rowsOfEmptying*len(q.Items) },
	},
	&kind[pb.DeletePrefixRequest]{
		name: "delete-prefix", body: (*record.Command).GetDeletePrefix, validate: validateDeletePrefix, apply: (*applier).deletePrefix,
		call: (*pb.DeletePrefixRequest).GetCall, request: (*request).addDeletePrefix, names: namesOfDeletePrefix,
	},
	&kind[record.DeletePrefixStep]{
		name: "delete-prefix-step", body: (*record.Command).GetDeletePrefixStep, validate: validateDeletePrefixStep, apply: (*applier).deletePrefixStep,
		rows: func(q *record.DeletePrefixStep) int {
			return fewRows + rowsOfEnd*int(min(q.Count, protocol.MaxPrefixStep))
		},
	},
	&kind[pb.CopyPrefixRequest]{
		name: "copy-prefix", level: 2, body: (*record.Command).GetCopyPrefix, validate: validateCopyPrefix, apply: (*applier).copyPrefix,
		call: (*pb.CopyPrefixRequest).GetCall, request: (*request).addCopyPrefix, names: namesOfCopyPrefix,
	},
	&kind[record.CopyPrefixStep]{
		name: "copy-prefix-step", level: 2, body: (*record.Command).GetCopyPrefixStep, validate: validateCopyPrefixStep, apply: (*applier).copyPrefixStep,
		rows: rowsOfCopyPrefixStep,
	},
	&kind[pb.CopyPastRequest]{
		name: "copy-past", level: 3, body: (*record.Command).GetCopyPast, validate: validateCopyPast, apply: (*applier).copyPast,
		call: (*pb.CopyPastRequest).GetCall, request: (*request).addCopyPast, rows: func(*pb.CopyPastRequest) int { return 3*fewRows + rowsOfSnapshot },
	},
	&kind[pb.CopyPastRequest]{
		name: "undo", level: senderLevel, body: (*record.Command).GetUndo, validate: validateUndo, apply: (*applier).copyPast,
		call: (*pb.CopyPastRequest).GetCall, request: (*request).addUndo, rows: func(*pb.CopyPastRequest) int { return 3*fewRows + rowsOfSnapshot },
	},
	&kind[pb.BucketForkRequest]{
		name: "fork-bucket", level: 4, body: (*record.Command).GetForkBucket, validate: validateForkBucket, apply: (*applier).forkBucket,
		call: (*pb.BucketForkRequest).GetCall, request: (*request).addForkBucket, rows: rowsOfForkBucket,
	},
	&kind[record.RunSchedule]{
		name: "run-schedule", level: 3, body: (*record.Command).GetRunSchedule, validate: validateRunSchedule, apply: (*applier).runSchedule,
		rows: func(*record.RunSchedule) int { return rowsOfRunSchedule },
	},
	&kind[record.CancelPrefixJob]{name: "cancel-prefix-job", body: (*record.Command).GetCancelPrefixJob, apply: (*applier).cancelPrefixJob},

	// Snapshots and point-in-time reads.
	&kind[pb.SnapshotCreateRequest]{
		name: "create-snapshot", level: 3, body: (*record.Command).GetCreateSnapshot, validate: validateCreateSnapshot, apply: (*applier).createSnapshot,
		call: (*pb.SnapshotCreateRequest).GetCall, request: (*request).addCreateSnapshot,
		rows: func(*pb.SnapshotCreateRequest) int { return 2*fewRows + rowsOfSnapshot },
	},
	&kind[pb.SnapshotDeleteRequest]{
		name: "delete-snapshot", level: 3, body: (*record.Command).GetDeleteSnapshot, validate: validateDeleteSnapshot, apply: (*applier).deleteSnapshot,
		call: (*pb.SnapshotDeleteRequest).GetCall, request: (*request).addDeleteSnapshot,
		rows: func(*pb.SnapshotDeleteRequest) int { return fewRows + rowsOfSnapshot },
	},
	&kind[record.TrimPast]{
		name: "trim-past", level: 3, body: (*record.Command).GetTrimPast, validate: validateTrimPast, apply: (*applier).trimPast,
		rows: func(q *record.TrimPast) int { return fewRows + rowsOfTrim*len(q.Spans) },
	},

	// Block holds, which protect running reads and puts from garbage collection.
	&kind[pb.HoldRequest]{
		name: "hold", level: 3, body: (*record.Command).GetHold, validate: validateHold, apply: (*applier).putHold,
		rows: func(q *pb.HoldRequest) int { return 2*fewRows + rowsOfBlocks(q.Blocks, nil) },
	},
	&kind[record.ReleaseHold]{
		name: "release-hold", level: 3, body: (*record.Command).GetReleaseHold, validate: validateReleaseHold, apply: (*applier).releaseHold,
	},

	// Client sessions and staged uploads.
	&kind[record.OpenSession]{name: "open-session", body: (*record.Command).GetOpenSession, validate: validateOpenSession, apply: (*applier).openSession},
	&kind[record.CloseSession]{
		name: "close-session", body: (*record.Command).GetCloseSession, validate: validateCloseSession, apply: (*applier).closeSession,
		rows: func(*record.CloseSession) int {
			return fewRows + protocol.SessionWindow + 4*protocol.MaxUploadsPerSession
		},
	},
	&kind[record.CreateUpload]{
		name: "create-upload", body: (*record.Command).GetCreateUpload, validate: validateCreateUpload, apply: (*applier).createUpload,
		call: (*record.CreateUpload).GetCall, request: (*request).addCreateUpload,
	},
	&kind[pb.UploadAppendRequest]{
		name: "append-upload", body: (*record.Command).GetAppendUpload, validate: validateAppendUpload, apply: (*applier).appendUpload,
		call: (*pb.UploadAppendRequest).GetCall, request: (*request).addAppendUpload,
		rows: func(q *pb.UploadAppendRequest) int {
			return 2*fewRows + rowsOfBlocks(q.Blocks, q.Claims) + rowsOfStripeWrites(q.Stripes)
		},
	},
	&kind[pb.UploadCopyRequest]{
		name: "copy-page", level: 2, body: (*record.Command).GetCopyPage, validate: validateCopyPage, apply: (*applier).copyPage,
		call: (*pb.UploadCopyRequest).GetCall, request: (*request).addCopyPage, rows: rowsOfCopyPage, names: namesOfCopyPage,
	},
	&kind[pb.UploadAbortRequest]{
		name: "abort-upload", body: (*record.Command).GetAbortUpload, validate: validateAbortUpload, apply: (*applier).abortUpload,
		call: (*pb.UploadAbortRequest).GetCall, request: (*request).addAbortUpload,
	},

	// Blocks: how unreferenced blocks and surplus copies are deleted.
	&kind[record.Condemn]{
		name: "condemn", body: (*record.Command).GetCondemn, validate: validateCondemn, apply: (*applier).condemnBlocks,
		rows: func(q *record.Condemn) int { return 2*fewRows + rowsOfItem*len(q.Hashes)/protocol.HashSize },
	},
	&kind[record.Drop]{
		name: "drop", body: (*record.Command).GetDrop, validate: validateDrop, apply: (*applier).dropCopies,
		rows: func(q *record.Drop) int { return 2*fewRows + rowsOfItem*len(q.Items) },
	},
	&kind[record.Reap]{
		name: "reap", body: (*record.Command).GetReap, validate: validateReap, apply: (*applier).reapRecords,
		rows: func(q *record.Reap) int { return 2*fewRows + 2*len(q.Hashes)/protocol.HashSize },
	},
	&kind[record.Lost]{
		name: "lost", body: (*record.Command).GetLost, validate: validateLost, apply: (*applier).removeLostCopies,
		rows: func(q *record.Lost) int { return 2*fewRows + rowsOfItem*len(q.Items) },
	},

	// Stripes.
	&kind[record.AddStripes]{
		name: "add-stripes", level: 3, body: (*record.Command).GetAddStripes, validate: validateAddStripes, apply: (*applier).addStripes,
		rows: func(q *record.AddStripes) int { return 2*fewRows + rowsOfStripeItem*len(q.Stripes) },
	},
	&kind[record.PlacePieces]{
		name: "place-pieces", level: 3, body: (*record.Command).GetPlacePieces, validate: validatePlacePieces, apply: (*applier).placePieces,
		rows: func(q *record.PlacePieces) int { return 2*fewRows + (rowsOfItem+rowsOfStripe)*len(q.Items) },
	},
	&kind[record.StripeList]{
		name: "seal-stripes", level: 3, body: (*record.Command).GetSealStripes,
		validate: validateStripeList, apply: (*applier).sealStripes, rows: rowsOfStripeList,
	},
	&kind[record.StripeList]{
		name: "end-stripes", level: 3, body: (*record.Command).GetEndStripes,
		validate: validateStripeList, apply: (*applier).endStripes, rows: rowsOfStripeList,
	},
	&kind[record.StripeList]{
		name: "dissolve-stripes", level: 3, body: (*record.Command).GetDissolveStripes,
		validate: validateStripeList, apply: (*applier).dissolveStripes, rows: rowsOfStripeList,
	},
	&kind[record.CheckStripes]{
		name: "check-stripes", level: BornLevel, body: (*record.Command).GetCheckStripes, validate: validateCheckStripes, apply: (*applier).checkStripes,
		rows: func(q *record.CheckStripes) int { return 2*fewRows + rowsOfStripeItem*len(q.Surveyed) },
	},
	&kind[pb.NewBuckets]{
		name: "set-new-buckets", level: BornLevel, body: (*record.Command).GetSetNewBuckets, validate: validateNewBuckets, apply: (*applier).setNewBuckets,
	},
	&kind[record.ConvertStep]{
		name: "convert-step", body: (*record.Command).GetConvertStep, validate: validateConvertStep, apply: (*applier).convertObjects, levelOf: levelOfConvertStep,
		rows: func(*record.ConvertStep) int { return 2*fewRows + rowsOfItem*MaxBatch },
	},
	&kind[record.LeaveOver]{
		name: "leave-over", level: 3, body: (*record.Command).GetLeaveOver, validate: validateLeaveOver, apply: (*applier).leaveOver,
		rows: func(q *record.LeaveOver) int { return 2*fewRows + rowsOfItem*len(q.Hashes)/protocol.HashSize },
	},

	// Automatic metadata backups, and the retention of unreferenced blocks that they still need.
	&kind[record.BeginBackup]{name: "begin-backup", level: 3, body: (*record.Command).GetBeginBackup, apply: (*applier).beginBackup},
	&kind[record.CompleteBackup]{name: "complete-backup", level: 3, body: (*record.Command).GetCompleteBackup, apply: (*applier).completeBackup},
	&kind[record.ReleaseBackup]{name: "release-backup", level: 3, body: (*record.Command).GetReleaseBackup, apply: (*applier).releaseBackup},

	// The schedule of background work.
	&kind[record.Postpone]{
		name: "postpone", body: (*record.Command).GetPostpone, validate: validatePostpone, apply: (*applier).postponeWork, levelOf: levelOfPostpone,
		rows: func(q *record.Postpone) int { return 2*fewRows + rowsOfMove*len(q.Items) },
	},
	&kind[record.RetryNow]{
		name: "retry-now", body: (*record.Command).GetRetryNow, validate: validateRetryNow, apply: (*applier).retryNow,
		levelOf: func(q *record.RetryNow) uint32 { return levelOfClass(q.Class) },
		rows:    func(q *record.RetryNow) int { return 2*fewRows + rowsOfMove*int(min(q.Limit, MaxBatch)+1) },
	},
	&kind[record.Reindex]{
		name: "reindex", body: (*record.Command).GetReindex, validate: validateReindex, apply: (*applier).reindex,
		rows: func(q *record.Reindex) int { return 2*fewRows + rowsOfItem*int(q.Count) },
	},

	// Nodes, the placement layout and rebalancing scans.
	&kind[pb.RegisterRequest]{
		name: "register", body: (*record.Command).GetRegister, validate: validateRegister, apply: (*applier).registerNode, evenRolledBack: true,
		rows: func(*pb.RegisterRequest) int { return 2*fewRows + maxLayouts },
	},
	&kind[record.SetNodeState]{
		name: "set-node-state", body: (*record.Command).GetSetNodeState, apply: (*applier).setNodeState,
		rows: func(*record.SetNodeState) int { return 2*fewRows + maxLayouts },
	},
	&kind[record.RemoveNode]{
		name: "remove-node", body: (*record.Command).GetRemoveNode, apply: (*applier).removeNode,
		rows: func(*record.RemoveNode) int { return 2*fewRows + maxLayouts },
	},
	&kind[record.CleanNode]{
		name: "clean-node", body: (*record.Command).GetCleanNode, validate: validateCleanNode, apply: (*applier).cleanNode,
		rows: func(q *record.CleanNode) int { return 2*fewRows + rowsOfItem*int(q.Count) },
	},
	&kind[record.InventoryTaken]{name: "inventory-taken", body: (*record.Command).GetInventoryTaken, apply: (*applier).endSuspicion},
	&kind[record.ChangeLayout]{
		name: "change-layout", body: (*record.Command).GetChangeLayout, validate: validateChangeLayout, apply: (*applier).changeLayout,
		rows: func(q *record.ChangeLayout) int { return 2*fewRows + maxLayouts + 2*len(q.Changes) },
	},
	&kind[record.SweepStep]{
		name: "sweep-step", body: (*record.Command).GetSweepStep, validate: validateSweepStep, apply: (*applier).sweepStep,
		rows: func(q *record.SweepStep) int { return 2*fewRows + rowsOfItem*int(q.Count) },
	},
	&kind[record.MoveSettled]{
		name: "move-settled", body: (*record.Command).GetMoveSettled, validate: validateMoveSettled, apply: (*applier).recheckMarks,
		rows: func(q *record.MoveSettled) int { return 2*fewRows + rowsOfItem*len(q.Hashes)/protocol.HashSize },
	},
	&kind[record.CancelSweep]{name: "cancel-sweep", body: (*record.Command).GetCancelSweep, apply: (*applier).cancelSweep},

	// Cluster-wide commands, such as bootstrap and settings.
	&kind[record.Bootstrap]{name: "bootstrap", body: (*record.Command).GetBootstrap, validate: validateBootstrap, apply: (*applier).bootstrap},
	&kind[record.PutSettings]{
		name: "put-settings", body: (*record.Command).GetPutSettings, validate: validatePutSettings, apply: (*applier).putSettings, levelOf: levelOfPutSettings,
		rows: func(*record.PutSettings) int { return 2*fewRows + rowsOfItem*MaxBatch },
	},
	&kind[record.SetRedundancy]{
		name: "set-redundancy", level: 3, body: (*record.Command).GetSetRedundancy, validate: validateSetRedundancy, apply: (*applier).setRedundancy,
		rows: func(*record.SetRedundancy) int { return 2*fewRows + maxLayouts + rowsOfItem*MaxBatch },
	},
	&kind[record.RequireEncryption]{
		name: "require-encryption", level: EncryptionLevel, body: (*record.Command).GetRequireEncryption,
		validate: validateRequireEncryption, apply: (*applier).requireEncryption,
		rows: func(q *record.RequireEncryption) int { return 2*fewRows + protocol.MaxMetaservers + len(q.Observed) },
	},
	&kind[record.PutMetaMember]{
		name: "put-meta-member", body: (*record.Command).GetPutMetaMember,
		validate: validatePutMetaMember, apply: (*applier).putMetaMember, evenRolledBack: true,
	},
	&kind[record.ChangeMirror]{
		name: "change-mirror", level: MirrorLevel, body: (*record.Command).GetChangeMirror,
		validate: validateChangeMirror, apply: (*applier).changeMirror, evenRolledBack: true,
	},
	&kind[record.RemoveMetaMember]{
		name: "remove-meta-member", body: (*record.Command).GetRemoveMetaMember, apply: (*applier).removeMetaMember, evenRolledBack: true,
	},
	&kind[record.StartGeneration]{
		name: "start-generation", body: (*record.Command).GetStartGeneration,
		validate: validateStartGeneration, apply: (*applier).startGeneration, evenRolledBack: true,
		rows: func(*record.StartGeneration) int { return 2*fewRows + protocol.MaxNodes },
	},
	&kind[record.MarkDigest]{name: "mark-digest", body: (*record.Command).GetMarkDigest, apply: (*applier).markDigest, evenRolledBack: true},
	&kind[record.CompareDigest]{name: "compare-digest", body: (*record.Command).GetCompareDigest, apply: (*applier).compareDigest, evenRolledBack: true},
	&kind[record.Tick]{name: "tick", level: 2, body: (*record.Command).GetTick, apply: (*applier).tick},
	&kind[record.PutJoinToken]{
		name: "put-join-token", level: 2, body: (*record.Command).GetPutJoinToken, validate: validatePutJoinToken, apply: (*applier).putJoinToken,
		rows: func(*record.PutJoinToken) int { return fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.UseJoinToken]{
		name: "use-join-token", level: 2, body: (*record.Command).GetUseJoinToken, validate: validateUseJoinToken, apply: (*applier).useJoinToken,
	},
	&kind[record.RemoveJoinToken]{
		name: "remove-join-token", level: 2, body: (*record.Command).GetRemoveJoinToken, validate: validateRemoveJoinToken, apply: (*applier).removeJoinToken,
	},

	&kind[pb.CertificateRevokeRequest]{
		name: "revoke-certificate", level: 2, body: (*record.Command).GetRevokeCertificate,
		validate: validateRevokeCertificate, apply: (*applier).revokeCertificate,
		rows: func(*pb.CertificateRevokeRequest) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.ReplaceAuthority]{
		name: "replace-authority", level: 2, body: (*record.Command).GetReplaceAuthority,
		validate: validateReplaceAuthority, apply: (*applier).replaceAuthority,
		rows: func(*record.ReplaceAuthority) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.DropOldAuthority]{
		name: "drop-old-authority", level: 2, body: (*record.Command).GetDropOldAuthority, apply: (*applier).dropOldAuthority,
		rows: func(*record.DropOldAuthority) int { return fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.RecoveryKey]{
		name: "put-recovery-key", level: 2, body: (*record.Command).GetPutRecoveryKey, validate: validateRecoveryKey, apply: (*applier).putRecoveryKey,
	},

	// Access keys.
	&kind[record.PutKey]{name: "put-key", level: 2, body: (*record.Command).GetPutKey, validate: validatePutKey, apply: (*applier).putKey, rows: rowsOfPutKey},
	&kind[record.ImportKey]{
		name: "import-key", level: 3, body: (*record.Command).GetImportKey, validate: validateImportKey, apply: (*applier).importKey,
		rows: func(*record.ImportKey) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.PutStandbyKey]{
		name: "put-standby-key", level: 4, body: (*record.Command).GetPutStandbyKey, validate: validatePutStandbyKey, apply: (*applier).putStandbyKey,
		levelOf: func(q *record.PutStandbyKey) uint32 { return levelOfIdentity(identities.FromStandbyID(q.Id)) },
	},
	&kind[record.NoteKeyExport]{
		name: "note-key-export", level: 4, body: (*record.Command).GetNoteKeyExport, validate: validateNoteKeyExport, apply: (*applier).noteKeyExport,
		levelOf: func(q *record.NoteKeyExport) uint32 { return levelOfIdentity(identities.FromStandbyID(q.Id)) },
	},
	&kind[record.RotateKey]{
		name: "rotate-key", level: 2, body: (*record.Command).GetRotateKey, validate: validateRotateKey, apply: (*applier).rotateKey,
		rows: func(*record.RotateKey) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.RemoveKey]{
		name: "remove-key", level: 2, body: (*record.Command).GetRemoveKey, validate: validateRemoveKey, apply: (*applier).removeKey,
		rows: func(*record.RemoveKey) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.NoteKeyUses]{
		name: "note-key-uses", level: 2, body: (*record.Command).GetNoteKeyUses, validate: validateNoteKeyUses, apply: (*applier).noteKeyUses,
		rows: func(q *record.NoteKeyUses) int { return fewRows + len(q.Uses) },
	},
	&kind[pb.FindingHistory]{
		name: "note-findings", level: 8, body: (*record.Command).GetNoteFindings, validate: validateNoteFindings, apply: (*applier).noteFindings,
	},
	&kind[record.BindKey]{name: "bind-key", level: 10, body: (*record.Command).GetBindKey, validate: validateBindKey, apply: (*applier).bindKey},
	&kind[record.SetKey]{name: "set-key", level: 4, body: (*record.Command).GetSetKey, validate: validateSetKey, apply: (*applier).setKey},

	// Users, groups, roles, named policies and providers.
	&kind[record.PutIdentity]{
		name: "put-identity", level: 4, body: (*record.Command).GetPutIdentity, validate: validatePutIdentity, apply: (*applier).putIdentity,
		levelOf: func(q *record.PutIdentity) uint32 { return levelOfIdentity(q.Identity.GetId()) },
		rows:    func(*record.PutIdentity) int { return rowsOfIdentityChange },
	},
	&kind[record.RemoveIdentity]{
		name: "remove-identity", level: 4, body: (*record.Command).GetRemoveIdentity,
		validate: validateRemoveIdentity, apply: (*applier).removeIdentity, rows: rowsOfRemoveIdentity,
		levelOf: func(q *record.RemoveIdentity) uint32 { return levelOfIdentity(q.Id) },
	},
	&kind[record.SignIn]{
		name: "sign-in", level: 4, body: (*record.Command).GetSignIn, validate: validateSignIn, apply: (*applier).signIn,
		rows: func(q *record.SignIn) int { return rowsOfIdentityChange + min(len(q.ClaimedGroups), MaxClaimedGroups) },
	},
	&kind[record.EndSessions]{
		name: "end-sessions", level: 4, body: (*record.Command).GetEndSessions, validate: validateEndSessions, apply: (*applier).endSessions,
		rows: func(*record.EndSessions) int { return 2*fewRows + protocol.MaxJoinTokens },
	},
	&kind[record.BeginEpoch]{name: "begin-epoch", level: 4, body: (*record.Command).GetBeginEpoch, validate: validateBeginEpoch, apply: (*applier).beginEpoch},
	&kind[record.SetIdentitySettings]{
		name: "set-identity-settings", level: 4, body: (*record.Command).GetSetIdentitySettings,
		validate: validateSetIdentitySettings, apply: (*applier).setIdentitySettings,
	},
}

// kind describes one command of the log. T is the type of its message.
type kind[T any] struct {
	// name appears in logs and metrics.
	name string
	// level is the lowest feature level that has the command; 0 means the first level.
	// Below this level the command is refused and changes nothing, just as in an older
	// build that cannot decode it.
	level uint32
	// levelOf returns the lowest feature level that allows this message; nil means level.
	levelOf func(*T) uint32
	// evenRolledBack allows the command even while the metadata is known to have been rolled back to an older state.
	// Such a command either touches no blocks or objects, or starts a new recovery generation.
	evenRolledBack bool

	// body returns the command's message, or nil if it is of another kind.
	body func(*record.Command) *T
	// validate checks form and limits without looking at the state; nil accepts everything.
	validate func(*T) error
	// names returns the names and prefixes of objects that validate checks, for guardNames.
	names func(*T) []string
	// rows estimates the most rows that the command usually touches; nil means a few.
	rows  func(*T) int
	apply func(*applier, *T) *record.Result

	// call returns the client session and sequence number that make the command idempotent. request encodes the
	// command's arguments, which a retry must repeat. Both are nil for a command without a session.
	call    func(*T) *pb.Call
	request func(*request, *T)
}

// command is the interface that every kind has, whatever its message type.
type command interface {
	title() string
	runConditions(c *record.Command) (level uint32, evenRolledBack bool)
	matches(c *record.Command) bool
	checkForm(c *record.Command) error
	objectNames(c *record.Command) []string
	estimateRows(c *record.Command) int
	sessionCall(c *record.Command) *pb.Call
	run(a *applier, c *record.Command) *record.Result
}

func (k *kind[T]) title() string { return k.name }

func (k *kind[T]) runConditions(c *record.Command) (level uint32, evenRolledBack bool) {
	if k.levelOf != nil {
		return k.levelOf(k.body(c)), k.evenRolledBack
	}
	return k.level, k.evenRolledBack
}

func (k *kind[T]) matches(c *record.Command) bool { return k.body(c) != nil }

func (k *kind[T]) checkForm(c *record.Command) error {
	if k.validate == nil {
		return nil
	}
	return k.validate(k.body(c))
}

func (k *kind[T]) objectNames(c *record.Command) []string {
	if k.names == nil {
		return nil
	}
	return k.names(k.body(c))
}

func (k *kind[T]) estimateRows(c *record.Command) int {
	if k.rows == nil {
		return 2 * fewRows
	}
	return k.rows(k.body(c))
}

func (k *kind[T]) sessionCall(c *record.Command) *pb.Call {
	if k.call == nil {
		return nil
	}
	return k.call(k.body(c))
}

func (k *kind[T]) run(a *applier, c *record.Command) *record.Result {
	q := k.body(c)
	if k.call == nil {
		return k.apply(a, q)
	}
	return a.runOnce(k.call(q), func(r *request) { k.request(r, q) }, func() *record.Result { return k.apply(a, q) })
}

// findCommand returns the entry of commands for c, or nil if this build does not know c.
func findCommand(c *record.Command) command {
	for _, k := range commands {
		if k.matches(c) {
			return k
		}
	}
	return nil
}

// CommandName returns the command's name for logs and metrics, such as "clean-node".
func CommandName(c *record.Command) string {
	if k := findCommand(c); k != nil {
		return k.title()
	}
	return "unknown"
}

// SessionCall returns the session and sequence that a command runs under, or nil if it has
// none.
func SessionCall(c *record.Command) *pb.Call {
	if k := findCommand(c); k != nil {
		return k.sessionCall(c)
	}
	return nil
}

// Validate checks the form and limits of a command without looking at the state. A proposer may call it before it
// proposes. Apply makes the same check again, since log entries are untrusted input. The error is a *protocol.Error.
func Validate(c *record.Command) error {
	if k := findCommand(c); k != nil {
		return k.checkForm(c)
	}
	return unknownCommandError()
}

func unknownCommandError() error {
	return protocol.Errorf(protocol.Unsupported, "this build does not know the command")
}

// EstimateRows returns the most rows that applying c usually touches. A batcher uses it to
// keep an entry within protocol.MaxEntryRows, less protocol.SessionWindow. The estimate
// includes at most two deletions of old results of the session. Apply counts the rows that
// it really touches. When the entry is full, it returns Busy, or ignores the remaining
// items of a command that reclaims blocks. This depends on the estimate, so all builds need the
// same one for commands of feature level 1.
func EstimateRows(c *record.Command) int {
	if k := findCommand(c); k != nil {
		return k.estimateRows(c)
	}
	return 2 * fewRows
}

// fewRows is the number of rows that every command may touch, such as the rows of the
// cluster and the session.
const fewRows = 4

// rowsOfBlock is the number of rows that a commit usually touches for one block: the block
// record, and its row in the schedule index before and after.
const rowsOfBlock = 3

func rowsOfBlocks(b *pb.Blocks, claims []*pb.Claim) int {
	return rowsOfBlock*len(b.GetPlainSizes()) + countClaimNodes(claims)
}

// countClaimNodes counts the distinct nodes that issued these write acknowledgements.
func countClaimNodes(claims []*pb.Claim) (count int) {
	var seen [protocol.MaxNodes / 64]uint64
	for _, c := range claims {
		at := c.Node % protocol.MaxNodes
		if bit := uint64(1) << (at % 64); seen[at/64]&bit == 0 {
			seen[at/64] |= bit
			count++
		}
	}
	return count
}
