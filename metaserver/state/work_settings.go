package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// validateSettings checks that 1 <= quorum <= redundancy <= protocol.MaxRedundancy, and the
// other limits.
func validateSettings(s *record.Settings) error {
	q, r := s.GetQuorum(), s.GetRedundancy()
	if q < 1 || q > r || r > protocol.MaxRedundancy {
		return protocol.Errorf(protocol.InvalidArgument,
			"the write quorum (%d) must be at least 1 and at most the replication factor (%d), which is at most %d", q, r, protocol.MaxRedundancy)
	}
	bits := classEnd
	if s.FeatureLevel >= 4 {
		bits = PausedConvert + 1
	}
	if s.TranquilityPercent > MaxTranquilityPercent || s.OrdersPerNode > MaxOrdersPerNode || s.PausedClasses>>bits != 0 {
		return protocol.Errorf(protocol.InvalidArgument,
			"tranquility must be at most %d percent, orders for one node at most %d, and the mask of paused work classes must use only bits below %d, not %d, %d and %#b",
			MaxTranquilityPercent, MaxOrdersPerNode, bits, s.TranquilityPercent, s.OrdersPerNode, s.PausedClasses)
	}
	if s.AuditKeepRows > protocol.MaxAuditRows {
		return protocol.Errorf(protocol.InvalidArgument, "the audit log may keep at most %d rows, not %d", protocol.MaxAuditRows, s.AuditKeepRows)
	}
	if s.CodeAfterMs > protocol.MaxGraceMs || s.RecodeWithinMs > protocol.MaxGraceMs {
		return protocol.Errorf(protocol.InvalidArgument, "the waiting times for erasure coding must be at most %d ms, not %d and %d",
			uint64(protocol.MaxGraceMs), s.CodeAfterMs, s.RecodeWithinMs)
	}
	if s.DownAfterMs > MaxDownAfterMs || s.AwayAfterMs > MaxDownAfterMs {
		return protocol.Errorf(protocol.InvalidArgument, "the timeouts for marking a node down or away must be at most %d ms, not %d and %d",
			uint64(MaxDownAfterMs), s.DownAfterMs, s.AwayAfterMs)
	}
	return protocol.CheckBucketBlockSize(int64(s.DefaultBlockSize))
}

// Limits of the settings for background work.
const (
	// MaxDownAfterMs is the longest time that the settings may allow a node not to respond
	// before the cluster reacts: a year.
	MaxDownAfterMs        = 366 * 24 * 3600 * 1000
	MaxTranquilityPercent = 10_000
	MaxOrdersPerNode      = 1024
)

func validatePutSettings(q *record.PutSettings) error { return validateSettings(q.Settings) }

func levelOfPutSettings(q *record.PutSettings) uint32 {
	if q.Settings.GetPausedClasses()>>pausedEnd != 0 {
		return 3
	}
	return 0
}

func knownSettingsFields(s *record.Settings) *record.Settings {
	return &record.Settings{
		Redundancy: s.Redundancy, Quorum: s.Quorum, FeatureLevel: s.FeatureLevel, GraceMs: s.GraceMs,
		PausedClasses: s.PausedClasses, TranquilityPercent: s.TranquilityPercent, OrdersPerNode: s.OrdersPerNode,
		AuditKeepRows: s.AuditKeepRows,
		DownAfterMs:   s.DownAfterMs, AwayAfterMs: s.AwayAfterMs, AutoLayout: s.AutoLayout,
		AutoRedundancy: s.AutoRedundancy, AutoQuorum: s.AutoQuorum, AlwaysByZones: s.AlwaysByZones, QuorumZones: s.QuorumZones,
		CodeAfterMs: s.CodeAfterMs, RecodeWithinMs: s.RecodeWithinMs, NeverYields: s.NeverYields, DefaultBlockSize: s.DefaultBlockSize,
	}
}

// putSettings replaces the settings, if they are still those that the change was based on. The feature level never
// falls, since the log may already hold entries of that level. It rises only to a level that every metaserver supports.
// Automatic settings stay automatic.
func (a *applier) putSettings(q *record.PutSettings) *record.Result {
	present := VersionFromPB(a.cluster.SettingsVersion)
	if VersionFromPB(q.IfVersion) != present {
		return a.refuse(protocol.Changed, "the settings are at version %s, not %s", present, VersionFromPB(q.IfVersion))
	}
	if q.Settings.FeatureLevel < a.cluster.Settings.FeatureLevel {
		return a.refuse(protocol.InvalidArgument, "the feature level is %d and cannot be lowered", a.cluster.Settings.FeatureLevel)
	}
	if behind := a.memberBelowLevel(q.Settings.FeatureLevel); behind != "" {
		return a.refuse(protocol.PreconditionFailed, "metaserver %s does not announce feature level %d", protocol.Quote(behind), q.Settings.FeatureLevel)
	}
	before, after := a.cluster.Settings, knownSettingsFields(q.Settings)
	after.AutoRedundancy, after.AutoQuorum, after.AlwaysByZones = before.AutoRedundancy, before.AutoQuorum, before.AlwaysByZones
	after = settingsFor(after, sitesOf(a.m.nodes))
	wider := after.Redundancy != before.Redundancy
	recounted := wider || after.Quorum != before.Quorum
	if recounted && a.cluster.Indexed != nil {
		return a.refuse(protocol.Unavailable, "an earlier change of the replication factor or write quorum is still being applied; try again")
	}
	if err := cmp.Or(a.guardLockedRedundancy(after), a.guardLockedResume(after)); err != nil {
		return a.refuseWith(err)
	}
	a.cluster.Settings = after
	a.endLockPause()
	if a.level() >= 2 && (q.Settings.GraceMs != before.GraceMs || before.FeatureLevel < 2) {
		a.cluster.GraceSinceMs = a.cluster.ElapsedMs
	}
	a.cluster.SettingsVersion = VersionToPB(a.takeVersion())
	if a.level() >= 3 && before.FeatureLevel < 3 {
		a.cluster.Level3ElapsedMs = a.cluster.ElapsedMs
		a.pinForEarlierBackups()
		a.beginPastOfOlderTrash()
	}
	if a.level() >= 4 && before.FeatureLevel < 4 {
		a.beginPastOfVersions()
	}
	if a.level() >= pointintime.Level && before.FeatureLevel < pointintime.Level {
		a.beginGaps()
	}
	if a.level() >= 10 && before.FeatureLevel < 10 {
		a.cluster.GuardsChanged = a.cluster.BucketsChanged // Replicas count as guarded from now on.
		a.cluster.SendersSince = a.currentMoment()
	}
	if wider {
		a.recomputeLayout(LayoutRedundancy, 0, before.Redundancy)
	}
	gainsTargets := before.FeatureLevel < fallbackLevel && a.mayUseFallbacks()
	if wider || gainsTargets {
		a.startSweep(SweepLayout, 0)
	}
	a.searchAfterChange(before)
	if recounted {
		a.startReindex(before)
	}
	a.auditSettings(before, a.cluster.Settings)
	return a.success()
}

// auditSettings writes an audit row about the settings that differ. The names are stored, so they never change.
func (a *applier) auditSettings(before, after *record.Settings) {
	a.auditChanges(pb.AuditKind_AUDIT_KIND_SETTINGS, "", []*pb.AuditSetting{
		{Name: "redundancy", Before: uint64(before.Redundancy), After: uint64(after.Redundancy)},
		{Name: "quorum", Before: uint64(before.Quorum), After: uint64(after.Quorum)},
		{Name: "feature_level", Before: uint64(before.FeatureLevel), After: uint64(after.FeatureLevel)},
		{Name: "grace_ms", Before: before.GraceMs, After: after.GraceMs},
		{Name: "paused_classes", Before: uint64(before.PausedClasses), After: uint64(after.PausedClasses)},
		{Name: "tranquility_percent", Before: uint64(before.TranquilityPercent), After: uint64(after.TranquilityPercent)},
		{Name: "orders_per_node", Before: uint64(before.OrdersPerNode), After: uint64(after.OrdersPerNode)},
		{Name: "audit_keep_rows", Before: uint64(before.AuditKeepRows), After: uint64(after.AuditKeepRows)},
		{Name: "down_after_ms", Before: before.DownAfterMs, After: after.DownAfterMs},
		{Name: "away_after_ms", Before: before.AwayAfterMs, After: after.AwayAfterMs},
		{Name: "auto_layout", Before: numberOf(before.AutoLayout), After: numberOf(after.AutoLayout)},
		{Name: "auto_redundancy", Before: numberOf(before.AutoRedundancy), After: numberOf(after.AutoRedundancy)},
		{Name: "auto_quorum", Before: numberOf(before.AutoQuorum), After: numberOf(after.AutoQuorum)},
		{Name: "quorum_zones", Before: uint64(before.QuorumZones), After: uint64(after.QuorumZones)},
		{Name: "code_after_ms", Before: before.CodeAfterMs, After: after.CodeAfterMs},
		{Name: "recode_within_ms", Before: before.RecodeWithinMs, After: after.RecodeWithinMs},
		{Name: "never_yields", Before: numberOf(before.NeverYields), After: numberOf(after.NeverYields)},
		{Name: "block_size", Before: uint64(before.DefaultBlockSize), After: uint64(after.DefaultBlockSize)},
	})
}

// numberOf returns 1 for a setting that is on.
func numberOf(on bool) uint64 {
	if on {
		return 1
	}
	return 0
}

// memberBelowLevel returns the id of a metaserver that does not support the level, or "".
func (a *applier) memberBelowLevel(level uint32) string {
	members, err := MetaMembers(a)
	a.noteError(err)
	for _, m := range members {
		if m.FeatureLevel < level {
			return m.Id
		}
	}
	return ""
}
