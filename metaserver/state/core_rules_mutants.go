//go:build mutants

package state

import (
	"fmt"
	"slices"
)

// leftOut lists the rules that a test has switched off.
type leftOut struct{ rules []Rule }

func (l leftOut) enforces(r Rule) bool { return !slices.Contains(l.rules, r) }

// OpenWithout does the same as Open, but switches the named rules off. Such a machine can
// lose data, its digests may differ from those of other replicas, and Check may report
// broken invariants.
func OpenWithout(t Table, rules ...Rule) (*Machine, error) {
	m, err := Open(t)
	if err != nil {
		return nil, err
	}
	m.rules = slices.Clone(rules)
	return m, nil
}

var ruleNames = [ruleEnd]string{
	QuorumOnLive: "QuorumOnLive", Membership: "Membership", LostNamesVersion: "LostNamesVersion", LostRaisesFloor: "LostRaisesFloor",
	FloorOnLive: "FloorOnLive", FloorOnCondemned: "FloorOnCondemned", FloorOnCopied: "FloorOnCopied", FloorNoRow: "FloorNoRow",
	WatermarkRaised: "WatermarkRaised", WatermarkMax: "WatermarkMax", RowFloorIsWatermark: "RowFloorIsWatermark", ReviveKeepsT: "ReviveKeepsT",
	DropGuard: "DropGuard", UnreferenceCursor: "UnreferenceCursor", KeptClearsPending: "KeptClearsPending",
	RegisterIncarnation: "RegisterIncarnation", RegisterCounts: "RegisterCounts", DistinctNodes: "DistinctNodes",
	GenerationFloor: "GenerationFloor", StrayCounted: "StrayCounted", RemoveAtOnce: "RemoveAtOnce", RemoveGuard: "RemoveGuard",
	SuspectUntrusted: "SuspectUntrusted", DropRaisesFloor: "DropRaisesFloor", ExactlyOnce: "ExactlyOnce", SessionOpening: "SessionOpening",
	DropTargets: "DropTargets", DrainedGuard: "DrainedGuard", MaintenanceGuard: "MaintenanceGuard", AwayMarked: "AwayMarked", SurplusMarked: "SurplusMarked",
	QuorumOfHighest: "QuorumOfHighest", DropByHighest: "DropByHighest", ObjectKeepsRedundancy: "ObjectKeepsRedundancy",
	PrefixUpto: "PrefixUpto", TrashKeepsReferences: "TrashKeepsReferences",
	ExpiryInTime: "ExpiryInTime", ExpiryAfterDate: "ExpiryAfterDate", DateByEarlierClock: "DateByEarlierClock", ExpiryChecksFilter: "ExpiryChecksFilter",
	AgeFromReplacement: "AgeFromReplacement", ExpiryKeepsNewer: "ExpiryKeepsNewer",
	MarkerKeepsHiding: "MarkerKeepsHiding", ExpiryObeysPause: "ExpiryObeysPause",
	OneLeadersTime: "OneLeadersTime", TrashInTime: "TrashInTime", SameRequest: "SameRequest",
	CopyNamesVersion: "CopyNamesVersion", MoveNamesVersion: "MoveNamesVersion", CopyAwaitsQuorum: "CopyAwaitsQuorum",
	TrimRaisesFloor: "TrimRaisesFloor", ExpiryAwaitsReaders: "ExpiryAwaitsReaders",
	DeliveryNotesGap: "DeliveryNotesGap", EventsKeepTheirRules: "EventsKeepTheirRules",
	UsageBehindCursor: "UsageBehindCursor", QuotaHolds: "QuotaHolds",
	ChangeMovesTags: "ChangeMovesTags", CountIndexesTags: "CountIndexesTags",
	BackupKeepsBlocks: "BackupKeepsBlocks", PinFromBegin: "PinFromBegin", RestoreAwaitsBackup: "RestoreAwaitsBackup",
	SilentNodesCount: "SilentNodesCount", QuorumAcrossZones: "QuorumAcrossZones", ZonesMarked: "ZonesMarked", DropLeavesUp: "DropLeavesUp",
	HistoryKeepsReferences: "HistoryKeepsReferences", MoveLeavesReferences: "MoveLeavesReferences",
	OnlyNullIsReplaced: "OnlyNullIsReplaced", PromotionTakesVersion: "PromotionTakesVersion",
	SnapshotPins: "SnapshotPins", PinSinceFirstPut: "PinSinceFirstPut", NextSnapshotPins: "NextSnapshotPins",
	MoveLeavesPinned: "MoveLeavesPinned", SnapshotIsReadable: "SnapshotIsReadable",
	CopyNeedsItsPast: "CopyNeedsItsPast",
	ShadowKeepsSpan:  "ShadowKeepsSpan", ShadowInTime: "ShadowInTime", DiscardRaisesHorizon: "DiscardRaisesHorizon", TrashBeginsHorizon: "TrashBeginsHorizon",
	DecisionNamesBucket: "DecisionNamesBucket", DecisionNamesObject: "DecisionNamesObject", NewRulesEndJob: "NewRulesEndJob",
	ImportSparesLocal: "ImportSparesLocal", ImportedIdsStayUnique: "ImportedIdsStayUnique", CursorMovesOnce: "CursorMovesOnce",
	LockHolds: "LockHolds", LockCountsTime: "LockCountsTime", LockKeepsDate: "LockKeepsDate", LockFromEarlierClock: "LockFromEarlierClock",
	ExtensionKeepsDue: "ExtensionKeepsDue", RetentionOnlyGrows: "RetentionOnlyGrows",
	ComplianceNeverYields: "ComplianceNeverYields", DefaultRetention: "DefaultRetention",
	LockKeepsVersioning: "LockKeepsVersioning", LockKeepsRedundancy: "LockKeepsRedundancy",
	LockKeepsNodes: "LockKeepsNodes", RestoreKeepsLocks: "RestoreKeepsLocks",
	NodesRememberLocks: "NodesRememberLocks",
	StripeHolds:        "StripeHolds", ParityTwice: "ParityTwice", PieceHasForm: "PieceHasForm",
	OnePiecePerNode: "OnePiecePerNode", SealNeedsWhole: "SealNeedsWhole", Spread: "Spread",
	PieceStays: "PieceStays", DropNeedsWhole: "DropNeedsWhole", CommitByStrength: "CommitByStrength",
	LostEndsPiece: "LostEndsPiece", RemoveCountsStripes: "RemoveCountsStripes", DissolveGuard: "DissolveGuard",
	BornWhole: "BornWhole", BornOnDistinct: "BornOnDistinct", BornSpread: "BornSpread",
	FloorForParity: "FloorForParity", BornIsNew: "BornIsNew", ClaimSealsForm: "ClaimSealsForm",
	BornIsPrivate: "BornIsPrivate", SharedKeepsCopies: "SharedKeepsCopies", UncheckedIsPrivate: "UncheckedIsPrivate",
	BornParityTwice: "BornParityTwice", DropNeedsSealed: "DropNeedsSealed",
	WeakeningNeedsConsent: "WeakeningNeedsConsent", ConsentEndsWithItsTarget: "ConsentEndsWithItsTarget",
	RecoveryMovesOnlyIntact: "RecoveryMovesOnlyIntact",
	RecoveryMovesContent:    "RecoveryMovesContent", RecoveryPassesQuota: "RecoveryPassesQuota", RecoveryIsBounded: "RecoveryIsBounded",
	CopyOwnsInline: "CopyOwnsInline", LossLeavesGap: "LossLeavesGap",
	UndoNeedsLink: "UndoNeedsLink", UndoSparesTags: "UndoSparesTags", UndoSkipsUndone: "UndoSkipsUndone", UndoNoticesChange: "UndoNoticesChange",
}

// String returns the rule's name.
func (r Rule) String() string {
	if r > 0 && r < ruleEnd {
		return ruleNames[r]
	}
	return fmt.Sprintf("Rule(%d)", uint8(r))
}

// Rules lists every rule that OpenWithout can leave out.
func Rules() []Rule {
	rules := make([]Rule, 0, ruleEnd-1)
	for r := Rule(1); r < ruleEnd; r++ {
		rules = append(rules, r)
	}
	return rules
}
