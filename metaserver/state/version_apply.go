package state

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// rowsOfVersionEnd is the most rows that deleting an object touches in a versioned bucket. At worst, the delete makes
// the current object noncurrent, moves a noncurrent null version to the trash, and stores a delete marker with its
// index row.
const rowsOfVersionEnd = 2 + rowsOfEnd + 2

// rowsOfVersions is how many rows beyond its estimate a command may touch at its end once buckets have versioning: it
// removes two objects, and each may need an audit row.
const rowsOfVersions = 2 * (rowsOfVersionEnd - rowsOfEnd + 1)

// rowsOfVersions returns how many extra rows a command must reserve for versioning, the change feed, the point-in-time
// history, the tag index, inline content and a new sender.
func (a *applier) rowsOfVersions() (rows int) {
	if a.cluster.VersioningUsed {
		rows = rowsOfVersions
	}
	if a.level() >= 3 {
		rows += rowsOfTags
	}
	if a.level() >= 7 {
		rows += rowsOfInline
	}
	if a.level() >= pointintime.Level && a.cluster.VersioningUsed {
		rows += rowsOfGaps
	}
	if a.level() >= senderLevel {
		rows += rowsOfSender
	}
	if a.cluster.Feeds > 0 {
		rows += rowsOfEvents
	}
	if a.cluster.Past != nil {
		rows += rowsOfPast
	}
	return rows
}

// versioningField is the entry of bucketFields for versioning.
var versioningField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		if c.Versioning < pb.Versioning_VERSIONING_OFF || c.Versioning > pb.Versioning_VERSIONING_SUSPENDED {
			return protocol.Errorf(protocol.Unsupported, "this build does not know versioning %d", c.Versioning)
		}
		return nil
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.Versioning != pb.Versioning_VERSIONING_OFF {
			f.addNumber(30).addNumber(uint64(c.Versioning))
		}
	},
	change: changeVersioning,
	reset:  func(row *record.Bucket) { row.Versioning = pb.Versioning_VERSIONING_OFF },
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.Versioning = row.Versioning },
}

func changeVersioning(_ *applier, _ string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	if c.Versioning == pb.Versioning_VERSIONING_OFF || c.Versioning == row.Versioning {
		return nil, nil
	}
	row.Versioning = c.Versioning
	return []string{"versioning " + strings.ToLower(strings.TrimPrefix(c.Versioning.String(), "VERSIONING_"))}, nil
}

// HasVersioning reports whether the versioning of a bucket is enabled or suspended.
func HasVersioning(row *record.Bucket) bool {
	return row.GetVersioning() != pb.Versioning_VERSIONING_OFF
}

func (a *applier) versioningOf(bucket string) pb.Versioning {
	if !a.cluster.VersioningUsed {
		return pb.Versioning_VERSIONING_OFF
	}
	versioning := a.peekBucketRow(bucket).Versioning
	if versioning == pb.Versioning_VERSIONING_SUSPENDED && a.keepsNullVersions {
		return pb.Versioning_VERSIONING_ENABLED
	}
	return versioning
}

// staysAsVersion reports whether the current object o stays in its bucket when it is overwritten or deleted.
func (a *applier) staysAsVersion(o *record.Object, versioning pb.Versioning) bool {
	return versioning == pb.Versioning_VERSIONING_ENABLED || o.Versioned && a.m.enforces(OnlyNullIsReplaced)
}

// beginVersion makes o a new object version or marker, at a new log version.
func (a *applier) beginVersion(o *record.Object, versioning pb.Versioning) {
	o.Version, o.First, o.Replaced = VersionToPB(a.takeVersion()), nil, nil
	o.By, o.Returned = a.sender(), nil
	o.AsOf, o.SourceUnixMs = a.asked.asOf, a.asked.sourceUnixMs
	o.EndedBy, o.EndedAsOf = 0, nil
	o.Versioned = versioning == pb.Versioning_VERSIONING_ENABLED
	if a.level() >= 3 {
		o.StoredElapsedMs = a.cluster.ElapsedMs
	}
}

// answeredID returns the id of a new version for the response to its request.
func answeredID(o *record.Object, versioning pb.Versioning) string {
	if versioning == pb.Versioning_VERSIONING_OFF {
		return ""
	}
	return VersionID(o)
}

// makeWay prepares a name for next, a new version or delete marker. current is the name's current object, or nil. Unless
// versioning is enabled, next is the null version, so the old null version is removed.
func (a *applier) makeWay(bucket, name string, next, current *record.Object, versioning pb.Versioning, cause pb.TrashCause) {
	next.FollowsObject = current != nil && versioning != pb.Versioning_VERSIONING_OFF && a.level() >= senderLevel
	a.dropProvisional(bucket, name, next)
	if versioning == pb.Versioning_VERSIONING_SUSPENDED {
		if null := a.findVersion(bucket, name, protocol.NullVersionID); null != nil && null.Area == AreaHistory {
			a.noteError(a.releaseVersion(null, a.version(), release{cause: cause}))
			a.noteRemoved(null)
			a.noteLostDelete(null)
		}
	}
	switch newest := (&Stored{Bucket: bucket, Name: name, Object: current}); {
	case current != nil && a.staysAsVersion(current, versioning):
		a.makeNoncurrent(newest, next)
	case current != nil:
		a.noteError(a.releaseVersion(newest, a.version(), release{cause: cause}))
	case versioning != pb.Versioning_VERSIONING_OFF:
		if marker := a.findInHistory(bucket, name, nil); marker != nil && marker.Replaced == nil {
			a.makeNoncurrent(marker, next)
		}
	}
}

// makeNoncurrent makes the newest object version or delete marker noncurrent, because successor supersedes it.
func (a *applier) makeNoncurrent(v *Stored, successor *record.Object) {
	a.leave(v)
	v.Area, v.Replaced = AreaHistory, a.replacedBy(v, successor)
	a.noteEnder(v.Object)
	a.enter(v)
	if a.cluster.Past != nil && !v.DeleteMarker {
		a.keepShadow(v.Bucket, v.Name, lastSpanOf(v.Object, nil, 0))
	}
	if !a.m.enforces(HistoryKeepsReferences) {
		a.releaseContent(v.Object, a.version())
	}
}

func (a *applier) replacedNow(bucket string) *record.Replacement {
	return &record.Replacement{Version: VersionToPB(a.version()), UnixMs: a.dateChange(bucket), ElapsedMs: a.cluster.ElapsedMs}
}

// removeVersion deletes one object version or marker, at a new log version. If it was the newest, the next one takes
// its place. After an error, nothing has changed.
func (a *applier) removeVersion(v *Stored, why release) error {
	bypassed := a.retentionLeft(v.Lock) > 0
	if err := a.releaseVersion(v, a.version().Next(), why); err != nil {
		return err
	}
	a.takeVersion()
	a.noteRemoved(v).Bypassed = bypassed
	var next *Stored
	if v.Replaced == nil && a.cluster.VersioningUsed {
		if next = a.findInHistory(v.Bucket, v.Name, v.Object); next != nil {
			a.notePromotion(next, v.Object)
			a.promote(next)
		}
	}
	if next == nil || next.DeleteMarker {
		a.noteLostDelete(v)
	}
	a.publish(pb.FeedKind_FEED_KIND_DELETE_VERSION, v, &eventDetails{cause: why.cause, promoted: next})
	return nil
}

// promote makes a noncurrent object version or delete marker the newest of its name. An object keeps its version id and
// date, but gets the current log version, so that preconditions and running prefix jobs see it as changed, as readers
// do.
func (a *applier) promote(v *Stored) {
	a.leave(v)
	v.EndedBy, v.EndedAsOf = 0, nil
	if v.Replaced = nil; !v.DeleteMarker {
		v.Area = AreaCurrent
		a.convertReturned(v.Bucket, v.Object)
		if a.m.enforces(PromotionTakesVersion) {
			v.First, v.Version = VersionToPB(FirstVersion(v.Object)), VersionToPB(a.version())
		}
	}
	a.enter(v)
}

// noteRemoved adds a just-removed object version to the audit rows that are written at the end of the command.
func (a *applier) noteRemoved(v *Stored) *pb.AuditObject {
	at := slices.IndexFunc(a.removed, func(row *pb.AuditRow) bool { return row.Bucket == v.Bucket })
	if at < 0 {
		at, a.removed = len(a.removed), append(a.removed, &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_VERSION_DELETED, Bucket: v.Bucket})
	}
	row := a.removed[at]
	row.Objects = append(row.Objects, &pb.AuditObject{
		Name: v.Name, Version: v.Version, Ended: VersionToPB(a.version()), VersionId: VersionID(v.Object), DeleteMarker: v.DeleteMarker,
	})
	return row.Objects[len(row.Objects)-1]
}

func (a *applier) auditRemoved() {
	for _, row := range a.removed {
		a.addAuditRow(row)
	}
	a.removed = nil
}
