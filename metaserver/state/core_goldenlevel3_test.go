package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sampleLevel3 returns every command that is new in feature level 3, or has a new field.
func sampleLevel3() []*record.Command {
	return []*record.Command{
		{Body: &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{Id: []byte("token id"), SecretHash: make([]byte, 32), Key: idOf("key"), Node: numberedID("node", 1)}}},
		{Body: &record.Command_Hold{Hold: &pb.HoldRequest{Hold: idOf("hold"), Bucket: "bucket", Name: "name", Version: &pb.Version{Generation: 1, Counter: 2}, Blocks: blocksOf("a"), Offset: 3}}},
		{Body: &record.Command_ReleaseHold{ReleaseHold: &record.ReleaseHold{Hold: idOf("hold"), Expire: true, IfRenewals: 1}}},
		{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{Id: "id", ClientAddress: "a:1", RaftAddress: "a:2", AdminAddress: "a:3", FeatureLevel: 3, Machine: "a"}}}},
		{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 4, Lossless: true}}},
		createBucketCommand("made", &pb.BucketChange{Owner: new("eve"), Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_CORS, Value: []byte("{}")}}}),
		updateBucketCommand("made", &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_CORS, Remove: true, Precondition: &pb.Precondition{}}}}),
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "name", InBucket: &pb.BucketCondition{Bucket: "made"}, Attributes: &pb.Attributes{Tags: tagsPB("k=v"), Acl: publicACL(), Owner: "bob"}}),
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "copy", AttributesFrom: &pb.ObjectVersion{Bucket: "made", Name: "name", Version: sampleVersion()}}),
		setAttributesCommand("made", "name", &pb.AttributeChange{RemoveTags: []string{"k"}, Tags: tagsPB("l=w"), ReplaceAcl: true}),
		updateBucketCommand("made", &pb.BucketChange{Versioning: versioningEnabled}),
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "name", AttributesFrom: &pb.ObjectVersion{Bucket: "made", Name: "name", Version: sampleVersion(), VersionId: "null"}}),
		deleteVersionsCommand("made", &pb.DeleteItem{Name: "name"}, &pb.DeleteItem{Name: "name", VersionId: "null"}),
		{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "made", Name: "name", KeepId: true}}},
		quotaCommand("made", 35, 36),
		blockSizeCommand("made", 8<<20),
		countUsageCommand(1),
		updateBucketCommand("made", &pb.BucketChange{ObjectLock: true, DefaultRetention: &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, Days: 2}}),
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "locked", Lock: &pb.LockChange{LegalHold: new(true)}}),
		{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{
			Bucket: "made", Name: "locked", BypassGovernance: true,
			Change: &pb.LockChange{Retention: &pb.Retention{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, RetainUntilUnixMs: 9000, AskedUnixMs: 3}},
		}}},
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "imported", Import: &pb.Import{
			VersionId: "v1.2", ModifiedUnixMs: 2, After: &pb.Version{}, Overwrite: true, Cursor: &pb.CursorMove{Name: "source", Value: []byte("at")},
		}}),
		importCommand(&pb.ImportRequest{
			Bucket: "made", Name: "imported", Step: pb.ImportRequest_ATTRIBUTES, Attributes: &pb.AttributeChange{Tags: tagsPB("k=v")}, Lock: &pb.LockChange{LegalHold: new(true)},
			Import: &pb.Import{VersionId: "v1.2", Cursor: &pb.CursorMove{Name: "source", From: sampleVersion(), Remove: true}},
		}),
		createSnapshotCommand("made", "first", nil),
		createSnapshotCommand("made", "second", sampleVersion()),
		{Body: &record.Command_Hold{Hold: &pb.HoldRequest{Hold: idOf("past"), Bucket: "made", Name: "name", Version: sampleVersion(), At: sampleVersion()}}},
		createBucketCommand("shown", showing("made", "first")),
		deleteBucketCommand("shown"),
		restoreCommand("made", "name", sampleVersion(), &pb.Restore{KeepsNew: true, Undo: "undo"}),
		createBucketCommand("scheduled", &pb.BucketChange{SnapshotSchedule: &pb.SnapshotSchedule{EveryMs: hourMs, Last: 2, Hourly: 3, Daily: 4, Weekly: 5}}),
		runScheduleCommand("scheduled"),
		deleteSnapshotCommand("made", "first"),
		trimPastCommand(&record.TrimPast{
			Spans: []*record.SpanItem{{Bucket: "made", Name: "name", Version: sampleVersion()}}, Released: &record.ReleasedPin{Bucket: "made", At: sampleVersion()},
		}),
		{Body: &record.Command_LastResort{LastResort: &pb.LastResortRequest{End: true}}},
		updateBucketCommand("made", changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: sampleLifecycle()})),
		expireCommand(&record.Expire{Bucket: "made", Items: []*record.ExpireItem{{Name: "name", First: sampleVersion(), Upload: true}}, Cursor: &pb.LifecycleCursor{Uploads: true, Name: "at", First: sampleVersion(), Newer: 2}}),
		feedCommand("made", 60),
		feedReaderCommand(&pb.FeedReaderRequest{Bucket: "made", Name: "site", Step: pb.FeedReaderRequest_ADD, Key: "minioadmin"}),
		commitCommand(&pb.CommitRequest{Bucket: "made", Name: "fed", ContentType: "text/plain", UserMetadata: []*pb.Meta{{Key: "s3:etag", Value: "etag"}}}),
		removeObjectCommand("made", "fed"),
		feedReaderCommand(&pb.FeedReaderRequest{Bucket: "made", Name: "site", Step: pb.FeedReaderRequest_ADVANCE, Cursor: sampleVersion()}),
		trimFeedCommand("made", 1),
		putWebhookCommand("hook", "ma*"),
		notifyCommand("made", "hook:in/"),
		advanceDeliveryCommand("made", "hook", sampleVersion(), true),
		skipDeliveryCommand("made", "hook", sampleVersion()),
		removeWebhookCommand("other"),
		deleteBucketCommand("made"),
		adoptCommand("made", pb.BucketAdoptRequest_COPY, &pb.AdoptItem{Source: "setting", SourceVersion: sampleVersion(), Name: "name", Origin: sampleVersion(), Change: &pb.AttributeChange{ReplaceTags: true}}),
		{Body: &record.Command_BeginBackup{BeginBackup: &record.BeginBackup{}}},
		{Body: &record.Command_CompleteBackup{CompleteBackup: &record.CompleteBackup{Begun: &pb.Version{Generation: 3, Counter: 10}}}},
		{Body: &record.Command_ReleaseBackup{ReleaseBackup: &record.ReleaseBackup{IfVersion: &pb.Version{Generation: 3, Counter: 11}}}},
		{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: "minioadmin", Name: "name", Grants: grantsPB("all:*"), Sealed: []byte("sealed"), KeepMs: 9000, SetsEnd: true, Revive: true}}},
		{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: "minioadmin", Grants: grantsPB("read:bucket"), IfVersion: sampleVersion()}}},
		setRedundancyCommand(sampleVersion(), &pb.ClusterSetRequest{Redundancy: 1, Quorum: 2}),
		{Body: &record.Command_SetRedundancy{SetRedundancy: &record.SetRedundancy{
			IfVersion: &pb.Version{Generation: 3, Counter: 1}, Asked: &pb.ClusterSetRequest{AutoRedundancy: true, AutoQuorum: true}, AlwaysByZones: true,
		}}},
		{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "coded", Code: uint32(sixThree), AcceptZoneLoss: true}}},
		addStripeCommand(7, sixThree, 1, madeUpBlocks("a", 9).Hashes),
		placePiecesCommand(pieceClaimOf(7, madeUpBlocks("a", 1).Hashes, 1, state.VersionFromPB(sampleVersion()))),
		sealStripesCommand(7),
		endStripesCommand(7),
		dissolveStripesCommand(7),
		leaveOverCommand(madeUpBlocks("a", 1).Hashes),
		{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "converted", Convert: true}}},
		convertStepCommand("converted", 2),
	}
}

func sampleLifecycle() []byte {
	value, _ := (&pb.Lifecycle{SentUnixMs: 2, TransitionMinimum: "varies_by_storage_class", Rules: []*pb.LifecycleRule{
		{Id: "a", Disabled: true, Prefix: "p", Tags: tagsPB("k=v").Tags, LargerThan: new(int64(5)), SmallerThan: new(int64(7)), Days: 7, NoncurrentDays: 10, NewerVersions: 11, Spelling: 2},
		{Id: "b", DateUnixMs: new(int64(86_400_000))},
		{Id: "c", ExpiredMarkers: true, UploadDays: 12},
	}}).MarshalVT()
	return value
}

// sampleRowsLevel3 returns every row with fields that are new in feature level 3. Only
// these fields are set.
func sampleRowsLevel3() []sample {
	return []sample{
		{"row cluster with feeds", &record.Cluster{Feeds: 1, FeedBytes: 2}},
		{"row cluster with webhooks", &record.Cluster{WebhooksChanged: sampleVersion()}},
		{"webhook", &record.Webhook{Target: putWebhookCommand("hook", "ma*").GetPutWebhook().Target, SealedToken: []byte("sealed"), Version: sampleVersion()}},
		{"delivery", &record.Delivery{Cursor: sampleVersion(), Changed: sampleVersion(), Gaps: 4, GapUnixMs: 5, Periods: []*record.RulePeriod{{
			After: sampleVersion(), Rules: []*pb.NotificationRule{{Id: "id", Webhook: "hook", Events: []string{"event"}, Prefix: "prefix", Suffix: "suffix", Arn: "arn"}},
		}}}},
		{"row bucket with a feed", &record.Bucket{FeedKeepMs: 60}},
		{"feed", &record.Feed{
			KeepMs: 1, Floor: sampleVersion(), Last: sampleVersion(), Trimmed: sampleVersion(), Events: 5, Bytes: 6, Written: 7, WrittenSize: 8,
			Readers: []*pb.FeedReader{{Name: "site", Key: "key", Cursor: sampleVersion()}},
		}},
		{"event", &record.FeedRow{ElapsedMs: 2, Written: 3, WrittenSize: 4, Event: &pb.FeedEvent{
			Kind: pb.FeedKind_FEED_KIND_DELETE_VERSION, AtUnixMs: 3, Name: "name", VersionId: "null", First: sampleVersion(), DeleteMarker: true, Noncurrent: true, Size: 9, Etag: "etag",
			Digest: []byte("digest"), ContentType: "type", ModifiedUnixMs: 13, Cause: pb.TrashCause_TRASH_CAUSE_VERSION, Changed: 15, Promoted: &pb.FeedEvent{Name: "name"}, Key: "key", From: []byte{127, 0, 0, 1},
		}}},
		{"row node with its certificate", &record.Node{Certificate: idOf("certificate")}},
		{"row cluster with forgotten revocations", &record.Cluster{RevokedForgotten: 70, RevokedBeforeSuccessor: 71, RevokedNeedless: 72}},
		{"hold", &record.Hold{
			Bucket: "bucket", Name: "name", Version: &pb.Version{Generation: 1, Counter: 2}, Content: &record.Job{BlockCount: 3},
			Offset: 4, End: 5, Own: true, Ended: &pb.Version{Generation: 1, Counter: 6}, Renewals: 7,
		}},
		{"row metaserver with its machine", &record.MetaMember{Machine: "a"}},
		{"row cluster after a lossless recovery", &record.Cluster{RecoveredAt: sampleVersion()}},
		{"row bucket that is created", &record.Bucket{Adopted: sampleVersion(), Owner: "eve", Created: sampleVersion(), CreatedUnixMs: 7, SettingKinds: 8, Frozen: true, AdoptionCursor: "name", FormerOwner: "bob"}},
		{"row key with an owner and a policy", &record.Key{Owner: "eve", Policy: "{}"}},
		{"row bucket whose rules changed", &record.Bucket{AccessChanged: sampleVersion()}},
		{"row cluster with changed buckets", &record.Cluster{BucketsChanged: sampleVersion(), GuardsChanged: sampleVersion()}},
		{"command with its access check", &record.Command{Access: &record.AccessCheck{
			At: sampleVersion(), Buckets: []string{"bucket"}, Owner: "eve", ObjectOwner: new("bob"), RefusedItems: []uint32{6},
			Objects: []*record.CheckedObject{{Bucket: "bucket", Name: "name", VersionId: "null", Missing: true}},
		}}},
		{"row bucket with a quota", &record.Bucket{QuotaBytes: 35, QuotaObjects: 36}},
		{"row bucket with a block size", &record.Bucket{BlockSize: 140}},
		{"row cluster with block sizes", &record.Cluster{BlockSizesUsed: true}},
		{"row sweep with early partitions", &record.Sweep{EarlyPartitions: []byte{0, 1}, EarlyCursor: []byte("cursor")}},
		{"row usage", &record.Usage{Numbers: []uint64{1, 2}}},
		{"row cluster that counts usage", &record.Cluster{UsageCounted: true, UsageCursor: []byte("okey"), QuotasUsed: true}},
		{"row bucket with lifecycle rules", &record.Bucket{Lifecycle: &record.LifecycleStart{Version: sampleVersion(), UnixMs: 2, ElapsedMs: 3, Cursor: &pb.LifecycleCursor{Name: "at"}}}},
		{"row cluster with lifecycle rules", &record.Cluster{LifecycleChanged: sampleVersion()}},
		{"row setting", &record.Setting{Value: []byte("value"), Version: sampleVersion()}},
		{"row object with attributes", &record.Object{Attributes: &pb.Attributes{Tags: tagsPB("k=v"), Acl: publicACL(), Owner: "bob"}, AttributesChanged: sampleVersion()}},
		{"row object version", &record.Object{
			StoredElapsedMs: 14, Versioned: true, First: sampleVersion(), DeleteMarker: true, Replaced: &record.Replacement{Version: sampleVersion(), UnixMs: 2, ElapsedMs: 3},
		}},
		{"row object that is imported", &record.Object{Imported: &record.Imported{Id: "id"}}},
		{"row cluster with imported ids", &record.Cluster{ImportedLogIds: true}},
		{"row cursor", &pb.ImportCursor{Value: []byte("at"), Version: sampleVersion(), MovedUnixMs: 5}},
		{"row bucket with versioning", &record.Bucket{Versioning: versioningSuspended}},
		{"row cluster with versioning", &record.Cluster{VersioningUsed: true, Level3ElapsedMs: 23}},
		{"counters of versions", &pb.Counters{NoncurrentObjects: 23, NoncurrentLogicalBytes: 24, NoncurrentInlineBytes: 33, DeleteMarkers: 34}},
		{"row snapshot", &pb.Snapshot{Name: "name", At: sampleVersion(), CreatedUnixMs: 3}},
		{"row span", &record.Span{Object: &record.Object{Born: sampleVersion()}, Ended: sampleVersion(), EndedUnixMs: 3, Owns: true, DueElapsedMs: 5, Pin: sampleVersion()}},
		{"row snapshot that is published and scheduled", &pb.Snapshot{PublishedAs: "shown", ScheduledMs: new(int64(86))}},
		{"row bucket with snapshot settings", &record.Bucket{
			Shows: &pb.SnapshotRef{Bucket: "bucket", Name: "name", At: sampleVersion()}, SnapshotSchedule: &pb.SnapshotSchedule{EveryMs: 1}, ScheduledSinceMs: 87,
		}},
		{"row cluster with snapshot settings", &record.Cluster{PublishedBuckets: 260, ScheduledBuckets: 261}},
		{"row prefix job that restores", &record.PrefixJob{Copy: &pb.PrefixCopy{
			At: sampleVersion(), PastBucket: "bucket", Restore: &pb.Restore{KeepsNew: true, Undo: "undo"}, Deleted: 88, Lapsed: true,
		}}},
		{"row timeline", &record.Timeline{Horizon: &record.Moment{Version: sampleVersion(), UnixMs: 2}, Snapshots: 2}},
		{"row cluster with a past", &record.Cluster{Past: &record.Past{
			Since: &record.Moment{UnixMs: 2}, PreviousEnd: sampleVersion(), Snapshots: 3, Dates: []uint64{4, 5, 6}, DatedUnixMs: 5,
		}}},
		{"counters of snapshots", &pb.Counters{SnapshotObjects: 80, SnapshotLogicalBytes: 81, SnapshotInlineBytes: 82}},
		{"row object with a lock", &record.Object{Lock: &record.Lock{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, DueUnixMs: 2, DueElapsedMs: 3, LegalHold: true}}},
		{"row bucket with object lock", &record.Bucket{ObjectLock: true, DefaultRetention: &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, Days: 2, Years: 3}}},
		{"row cluster with locks", &record.Cluster{Locks: &record.Locks{
			Buckets: 1, First: sampleVersion(), Restored: true, DueElapsedMs: 4, LastResortDueUnixMs: 5, LastResortDueElapsedMs: 6,
		}}},
		{"row cluster with frozen buckets", &record.Cluster{CreatesRows: true, FrozenBuckets: 21}},
		{"row prefix job with its owner", &record.PrefixJob{Owner: "eve"}},
		{"counters of holds", &pb.Counters{Holds: 1}},
		{"row cluster with a backup pin", &record.Cluster{BackupPin: &record.BackupPin{After: sampleVersion(), Complete: true, Version: sampleVersion()}}},
		{"row cluster with automatic settings", &record.Cluster{
			Settings: &record.Settings{AutoRedundancy: true, AutoQuorum: true, AlwaysByZones: true, QuorumZones: 2}, Indexing: &record.Settings{Redundancy: 2, Quorum: 1},
		}},
		{"row block pinned for a backup", &record.Block{UnreferencedAt: sampleVersion()}},
		{"row stripe", &record.Stripe{Code: uint32(sixThree), State: pb.StripeState_STRIPE_STATE_ENDING, Partition: 3, Surveyor: 5, Placed: sampleVersion(), Pieces: []*record.Piece{
			{Hash: []byte("hash"), Form: []byte("form"), Size: 3, Node: 4, Generation: 5, Counter: 6, Use: pb.PieceUse_PIECE_USE_OTHER},
		}}},
		{"row block in a stripe", &record.Block{LeftOver: true, Stripes: []*record.StripeLink{
			{Stripe: 1, Code: uint32(sixThree), State: pb.StripeState_STRIPE_STATE_SEALED, Partition: 4, Position: 5, Node: 6},
		}}},
		{"row bucket with a code", &record.Bucket{Code: uint32(sixThree)}},
		{"row conversion", &record.Conversion{Cursor: []byte("key"), Upload: idOf("upload"), Offset: 3, Repeats: true, Converted: 5, Locked: 6}},
		{"row node with pieces", &record.Node{StripesByStrength: []uint64{0, 1}}},
		{"row cluster with codes", &record.Cluster{
			Codes: []*pb.CodeUse{{Code: uint32(sixThree), AcceptsZoneLoss: true}}, PiecePlaced: sampleVersion(), Settings: &record.Settings{CodeAfterMs: 100, RecodeWithinMs: 101},
		}},
		{"counters of stripes", &pb.Counters{
			CodedBlocks: 100, CodedStoredBytes: 101, WaitingBlocks: 102, WaitingStoredBytes: 103, SpentBlocks: 104, SpentStoredBytes: 105, ParityBlocks: 106, ParityStoredBytes: 107,
			StripedCopiesBytes: 108, FormingStripes: 109, SealedStripes: 110, EndingStripes: 111, StripesByLack: []uint64{112}, StripesByStrength: []uint64{113},
		}},
	}
}

// TestGoldenLevel3 is TestGoldenLevel2 for feature level 3.
func TestGoldenLevel3(t *testing.T) {
	compareGoldenLevel(t, 3, sampleRowsLevel3(), samplesAt(3, sampleLevel2(), sampleLevel3()))
}
