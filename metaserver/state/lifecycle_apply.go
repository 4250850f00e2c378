package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MaxExpireItems bounds the items of one Expire.
const MaxExpireItems = 100

func validateExpire(q *record.Expire) error {
	if len(q.Items) < 1 && q.Cursor == nil || len(q.Items) > MaxExpireItems {
		return protocol.Errorf(protocol.InvalidArgument, "a command must expire 1 to %d items, not %d", MaxExpireItems, len(q.Items))
	}
	for _, item := range q.Items {
		if err := validateObjectName(q.Bucket, item.Name); err != nil {
			return err
		}
		if VersionFromPB(item.First).IsZero() {
			return protocol.Errorf(protocol.InvalidArgument, "an item to expire must name the version at which it was written")
		}
	}
	return protocol.CheckPrefix(q.Cursor.GetName())
}

// rowsOfExpire estimates the rows that an Expire command touches. It allows one audit row per item, because each item
// may match a different lifecycle rule.
func rowsOfExpire(q *record.Expire) int { return fewRows + (rowsOfVersionEnd+1)*len(q.Items) }

// expire deletes the items that the bucket's rules expire now, and ignores the others. It evaluates each item again,
// because rules, tags and locks may have changed since the leader's scan.
func (a *applier) expire(q *record.Expire) *record.Result {
	a.asked.isExpiry = true
	out := &record.ExpireResult{Actions: make([]pb.ExpiryAction, len(q.Items))}
	rules, err := ReadLifecycle(a, q.Bucket)
	if a.noteError(err); rules != nil && q.Cursor != nil {
		a.saveExpiryCursor(q.Bucket, q.Cursor)
	}
	if rules != nil && !(IsExpiryPaused(a.cluster) && a.m.enforces(ExpiryObeysPause)) {
		e := &expiryRun{a: a, judge: expiryJudge{rules, a, a.cluster, a.bucketRow(q.Bucket), a.instant(), a.m.enforces}}
		for i, item := range q.Items {
			if a.hasRoom(rowsOfVersionEnd + len(e.audit) + 1) {
				out.Actions[i] = e.expireItem(item)
			}
		}
		for _, row := range e.audit {
			a.addAuditRow(row)
		}
	}
	return &record.Result{Version: VersionToPB(a.version()), Body: &record.Result_Expire{Expire: out}}
}

// saveExpiryCursor stores the progress of a bucket's lifecycle scan. It allocates no log version, because a new version
// would trigger another scan.
func (a *applier) saveExpiryCursor(bucket string, c *pb.LifecycleCursor) {
	row := a.bucketRow(bucket)
	if row.Lifecycle.Cursor = nil; c.Name != "" {
		row.Lifecycle.Cursor = c
	}
	a.store(keyBucket(bucket), row)
}

// expiryRun holds the state of one Expire command while it is applied.
type expiryRun struct {
	a     *applier
	judge expiryJudge
	// audit collects the audit log rows to write: one per lifecycle rule and kind of expiry.
	audit []*pb.AuditRow
}

func (e *expiryRun) expireItem(item *record.ExpireItem) pb.ExpiryAction {
	v, err := findExpireItem(e.a, e.judge.bucket, item)
	if e.a.noteError(err); v == nil {
		return pb.ExpiryAction_EXPIRY_ACTION_NONE
	}
	due := e.judgeItem(v, item.Upload)
	if !due.isDue() || e.awaitsReader(v) {
		return pb.ExpiryAction_EXPIRY_ACTION_NONE
	}
	kind, line := pb.AuditKind_AUDIT_KIND_EXPIRED, e.remove(v)
	if line == nil {
		return pb.ExpiryAction_EXPIRY_ACTION_NONE
	}
	if item.Upload {
		kind = pb.AuditKind_AUDIT_KIND_UPLOAD_EXPIRED
		line.Name, _, _ = splitUploadRecord(e.judge.bucket, v.Name)
	}
	at := slices.IndexFunc(e.audit, func(row *pb.AuditRow) bool { return row.Kind == kind && row.Rule == due.rule })
	if at < 0 {
		at, e.audit = len(e.audit), append(e.audit, &pb.AuditRow{Kind: kind, Bucket: e.judge.bucket, Rule: due.rule})
	}
	e.audit[at].Objects = append(e.audit[at].Objects, line)
	return due.action
}

func (e *expiryRun) judgeItem(v *Stored, isUpload bool) verdict {
	if isUpload {
		return e.judge.judgeUpload(v)
	}
	newer, err := e.judge.countNewer(v)
	e.a.noteError(err)
	due, err := e.judge.judgeVersion(v, newer)
	e.a.noteError(err)
	return due
}

// remove deletes an expired item and returns its audit log entry, or nil if object lock protects v. For a multipart
// upload it deletes only the upload's record; gateways then delete the parts.
func (e *expiryRun) remove(v *Stored) *pb.AuditObject {
	a := e.a
	if v.Area == AreaCurrent {
		return a.removeObject(v.Bucket, v.Name, v.Object, pb.TrashCause_TRASH_CAUSE_EXPIRED)
	}
	// Discard the audit row that removeVersion creates, because the deletion is reported in the lifecycle rule's audit
	// row.
	others := a.removed
	a.removed = nil
	defer func() { a.removed = others }()
	if a.removeVersion(v, release{cause: pb.TrashCause_TRASH_CAUSE_EXPIRED}) != nil {
		return nil
	}
	return a.removed[0].Objects[0]
}
