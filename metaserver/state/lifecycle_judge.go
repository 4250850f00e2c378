package state

import (
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An item expires only when the rule's number of days has passed in the log's monotonic elapsed time, and the wall
// clock has also passed the expiration date that S3 defines. So a wrong clock cannot expire it early.

// expiryJudge evaluates the lifecycle rules of one bucket at one instant.
type expiryJudge struct {
	*Lifecycle
	r        Reader
	cluster  *record.Cluster
	row      *record.Bucket
	now      Instant
	enforces func(Rule) bool
}

// verdict says which lifecycle rule will expire an item first, and when. If action is unset, no rule expires the item
// in its current state.
type verdict struct {
	action pb.ExpiryAction
	rule   string
	waitMs int64
}

func (v verdict) isDue() bool { return v.action != pb.ExpiryAction_EXPIRY_ACTION_NONE && v.waitMs == 0 }

func (v *verdict) offer(action pb.ExpiryAction, r *lifecycle.Rule, waitMs int64) {
	if v.action == pb.ExpiryAction_EXPIRY_ACTION_NONE || waitMs < v.waitMs {
		*v = verdict{action, r.ID, waitMs}
	}
}

// waitUntil returns the time until both the log's elapsed time and the wall clock have reached due.
func (j *expiryJudge) waitUntil(due Instant) (waitMs int64) {
	if j.enforces(ExpiryInTime) {
		waitMs = max(due.ElapsedMs-j.now.ElapsedMs, 0)
	}
	if j.enforces(ExpiryAfterDate) {
		waitMs = max(due.UnixMs-max(j.now.UnixMs, 0), waitMs)
	}
	return waitMs
}

func (j *expiryJudge) waitDays(since Instant, days int64) int64 {
	if days == 0 {
		return 0
	}
	return j.waitUntil(Instant{since.ElapsedMs + days*lifecycle.DayMs, lifecycle.DueDate(since.UnixMs, days)})
}

func (j *expiryJudge) waitForDate(r *lifecycle.Rule) int64 {
	date := r.Date.UnixMilli()
	return j.waitUntil(Instant{int64(j.start.ElapsedMs) + max(date-j.start.UnixMs, 0), date})
}

func (j *expiryJudge) selects(r *lifecycle.Rule, v *Stored) bool {
	return r.Covers(v.Name) && (r.Selects(int64(v.Size), AttributesOf(j.row, v.Object).GetTags().GetTags()) || !j.enforces(ExpiryChecksFilter))
}

// judgeVersion evaluates the lifecycle rules for an object version or a delete marker. newer is the number of
// noncurrent versions of the same object that are newer than v.
func (j *expiryJudge) judgeVersion(v *Stored, newer int64) (verdict, error) {
	switch {
	case v.Area == AreaCurrent:
		return j.judgeCurrent(v), nil
	case v.Replaced != nil:
		return j.judgeNoncurrent(v, newer), nil
	}
	return j.judgeMarker(v)
}

func (j *expiryJudge) judgeCurrent(v *Stored) (out verdict) {
	action := pb.ExpiryAction_EXPIRY_ACTION_OBJECT
	if j.row.Versioning == pb.Versioning_VERSIONING_ENABLED || v.Versioned {
		action = pb.ExpiryAction_EXPIRY_ACTION_HIDE
	}
	for i := range j.rules {
		switch r := &j.rules[i]; {
		case !r.ExpiresCurrent() || !j.selects(r, v):
		case r.Days > 0:
			out.offer(action, r, j.waitDays(storedAt(j.cluster, v.Object), r.Days))
		default:
			out.offer(action, r, j.waitForDate(r))
		}
	}
	return out
}

func (j *expiryJudge) judgeNoncurrent(v *Stored, newer int64) (out verdict) {
	action, since := pb.ExpiryAction_EXPIRY_ACTION_NONCURRENT, replacedAt(v.Replaced)
	if v.DeleteMarker {
		action = pb.ExpiryAction_EXPIRY_ACTION_MARKER
	}
	if !j.enforces(AgeFromReplacement) {
		since = storedAt(j.cluster, v.Object)
	}
	for i := range j.rules {
		if r := &j.rules[i]; r.ExpiresNoncurrent() && (newer >= r.NewerVersions || !j.enforces(ExpiryKeepsNewer)) && j.selects(r, v) {
			out.offer(action, r, j.waitDays(since, r.NoncurrentDays))
		}
	}
	return out
}

// judgeMarker evaluates the lifecycle rules for a current delete marker. The marker stays while it hides a version.
func (j *expiryJudge) judgeMarker(v *Stored) (out verdict, err error) {
	for i := range j.rules {
		if r := &j.rules[i]; r.ExpiredMarkers && r.Covers(v.Name) || r.Days > 0 && j.selects(r, v) {
			out.offer(pb.ExpiryAction_EXPIRY_ACTION_MARKER, r, j.waitDays(storedAt(j.cluster, v.Object), r.Days))
		}
	}
	if out.action == pb.ExpiryAction_EXPIRY_ACTION_NONE || !j.enforces(MarkerKeepsHiding) {
		return out, nil
	}
	if hidden, err := findInHistory(j.r, v.Bucket, v.Name, v.Object); hidden != nil || err != nil {
		return verdict{}, err
	}
	return out, nil
}

// judgeUpload evaluates the lifecycle rules for a multipart upload. The upload's record truncates a very long object
// name, and a rule whose prefix is longer than the truncated name does not match.
func (j *expiryJudge) judgeUpload(upload *Stored) (out verdict) {
	name, _, ok := splitUploadRecord(j.bucket, upload.Name)
	for i := range j.rules {
		if r := &j.rules[i]; ok && r.UploadDays > 0 && r.Covers(name) {
			out.offer(pb.ExpiryAction_EXPIRY_ACTION_UPLOAD, r, j.waitDays(storedAt(j.cluster, upload.Object), r.UploadDays))
		}
	}
	return out
}

// uploadRecordsOf returns the name prefix of a bucket's multipart upload records in protocol.GatewayBucket. The
// object's name, two spaces and the upload id follow.
func uploadRecordsOf(bucket string) string { return protocol.MultipartPrefix + bucket + "/" }

func splitUploadRecord(bucket, record string) (name, id string, ok bool) {
	const idLength = protocol.MultipartIDLength
	rest, ok := strings.CutPrefix(record, uploadRecordsOf(bucket))
	if !ok || len(rest) < idLength {
		return "", "", false
	}
	name, ok = strings.CutSuffix(rest[:len(rest)-idLength], "  ")
	return name, rest[len(rest)-idLength:], ok
}

// countNewer counts the object's noncurrent versions and delete markers that are newer than v. It stops at the highest
// NewerVersions of any matching lifecycle rule.
func (j *expiryJudge) countNewer(v *Stored) (newer int64, err error) {
	var enough int64
	for i := range j.rules {
		if r := &j.rules[i]; r.Covers(v.Name) {
			enough = max(enough, r.NewerVersions)
		}
	}
	if enough == 0 || v.Replaced == nil {
		return 0, nil
	}
	err = scanRowsBetween(j.r, append(keyOfName(tableHistory, v.Bucket, v.Name), 0), v.key(), func(_ []byte, o *record.Object) bool {
		if o.Replaced != nil {
			newer++
		}
		return newer < enough
	})
	return newer, err
}

// findExpireItem returns the row that an item names, or nil if it is gone.
func findExpireItem(r Reader, bucket string, item *record.ExpireItem) (*Stored, error) {
	if item.Upload {
		bucket = protocol.GatewayBucket
	}
	return FindVersion(r, bucket, item.Name, protocol.PositionOf(VersionFromPB(item.First)))
}
