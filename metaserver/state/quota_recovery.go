package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// A quota does not refuse a recovery for bytes that the bucket had before. A recovery is an undelete, a restore or an undo.
//
// An undelete moves an object out of the trash, so it adds no usage. Under a quota, a restore or an undo does the same with
// content that only the trash or a snapshot keeps. An object version must stay where it is, so it is copied, and counts
// twice. Such copies may exceed the quota.

// recoveryLevel is the feature level from which these rules apply to restores and undos.
const recoveryLevel = 11

// allowance says how far a write may take the usage beyond a quota.
type allowance uint8

const (
	withinQuota allowance = iota
	// twiceQuota is enough to copy all that fits into the quota, and it stops a tenant that deletes and restores in a loop.
	twiceQuota
	// beyondQuota is for operators, who could raise the quota anyway.
	beyondQuota
)

// limit returns the most usage that x allows under a quota. As in a quota, 0 is no limit.
func (x allowance) limit(quota amount) amount {
	switch x {
	case twiceQuota:
		return amount{2 * quota.objects, 2 * quota.bytes} // A quota has at most 63 bits.
	case beyondQuota:
		return amount{}
	}
	return quota
}

func (s *copyStep) isRecovery() bool { return s.job.Copy.Restore != nil && s.level() >= recoveryLevel }

// allowance returns the allowance of the job's writes.
func (s *copyStep) allowance() allowance {
	switch {
	case !s.isRecovery() || !s.m.enforces(RecoveryPassesQuota):
		return withinQuota
	case s.job.Copy.Restore.ByOperator || !s.m.enforces(RecoveryIsBounded):
		return beyondQuota
	}
	return twiceQuota
}

// removedContent is the row that owns the content of an object that has left its bucket. At most one field is set.
type removedContent struct {
	trashed *record.Trashed
	// pinned is a history entry that a snapshot keeps.
	pinned *record.Span
}

// findReusable returns the row whose content the job moves back to name instead of copying source. It is zero if there is none.
func (s *copyStep) findReusable(name string, source *record.Object) removedContent {
	bucket, version := s.job.Bucket, VersionFromPB(source.Version)
	// The restore of a deleted bucket has its own way to move objects back (version_restore.go).
	if !s.isRecovery() || s.job.Copy.BucketReturn != nil || !s.isUnderQuota(bucket) || !s.m.enforces(RecoveryMovesContent) {
		return removedContent{}
	}
	// Only a copy looks at each block, and a damaged object must not replace a healthy one.
	if source.BlockCount > 0 && mayHaveLostBlocks(s.cluster) && s.m.enforces(RecoveryMovesOnlyIntact) {
		return removedContent{}
	}
	trashed := &record.Trashed{}
	if s.load(keyTrash(bucket, name, version), trashed) && !wasVersion(trashedObject(trashed)) {
		return removedContent{trashed: trashed}
	}
	if span := s.findSpanRow(bucket, name, version); span.GetOwns() {
		return removedContent{pinned: span}
	}
	return removedContent{}
}

// mayHaveLostBlocks is false if every referenced block has a copy or a shard on a node that is not removed.
func mayHaveLostBlocks(c *record.Cluster) bool {
	isUncleaned := func(s *record.Suspect) bool { return isRemoved(c, s.Node) }
	return c.Counters.ReferencedByCopies[0] > 0 || slices.ContainsFunc(c.Suspects, isUncleaned)
}

// wasVersion reports whether an object in the trash has a place among the versions of its name, to which it can still return.
func wasVersion(o *record.Object) bool { return o.Versioned || o.Replaced != nil || o.First != nil }

// takeRemoved deletes the row of r, and returns a history entry for its object that owns no content. It is nil if r is zero.
func (a *applier) takeRemoved(bucket, name string, r removedContent) *record.Span {
	switch {
	case r.trashed != nil:
		a.takeFromTrash(bucket, name, r.trashed)
		return spanOfTrashed(r.trashed)
	case r.pinned != nil:
		a.takeSpan(bucket, name, r.pinned)
		return lastSpanOf(spanObject(r.pinned), r.pinned.Ended, r.pinned.EndedUnixMs)
	}
	return nil
}

// moveContent gives object the content of w.restores. As after an undelete, a shadow keeps the past readable.
func (a *applier) moveContent(w write, object *record.Object) {
	shadow := a.takeRemoved(w.bucket, w.name, w.restores)
	a.keepShadow(w.bucket, w.name, shadow)
	from := shadow.Object
	object.Inline, object.InlineKey = from.Inline, from.InlineKey
	object.Blocks, object.Upload, object.Redundancy = from.Blocks, from.Upload, from.Redundancy
	object.Born = VersionToPB(bornVersion(from))
	a.convertReturned(w.bucket, object)
}
