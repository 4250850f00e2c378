package state

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Expiry is an item that a lifecycle rule expires.
type Expiry struct {
	// Stored is the expiring object version, delete marker or multipart upload record.
	*Stored
	Action pb.ExpiryAction
	Rule   string
	// Locked is set if the item cannot expire yet. The cause is the change feed consumer named in Reader or, if Reader
	// is empty, object lock.
	Locked bool
	Reader string
}

// ExpiryPage is one page of a scan over the items that a bucket's lifecycle rules cover.
type ExpiryPage struct {
	Due      []Expiry
	Examined int
	// WaitMs is the time until the next of the examined items becomes due or unlocked, or math.MaxInt64 if none ever
	// will.
	WaitMs int64
	// Next is where the scan continues; nil at its end.
	Next *pb.LifecycleCursor
}

// Command returns the command that expires what is due and not locked, or nil if there is nothing.
func (p *ExpiryPage) Command(bucket string) *record.Expire {
	q := &record.Expire{Bucket: bucket}
	for _, e := range p.Due {
		if !e.Locked {
			q.Items = append(q.Items, &record.ExpireItem{
				Name: e.Name, First: VersionToPB(FirstVersion(e.Object)), Upload: e.Action == pb.ExpiryAction_EXPIRY_ACTION_UPLOAD,
			})
		}
	}
	if len(q.Items) == 0 {
		return nil
	}
	return q
}

// ExpiryLimits bound one batch of a lifecycle scan: how many rows it examines, and how many expired items it returns.
type ExpiryLimits struct{ Examined, Due int }

// FindExpired continues a lifecycle scan after a cursor, which is nil at the start. It reads only the prefixes of
// enabled rules.
func (l *Lifecycle) FindExpired(r Reader, now Instant, after *pb.LifecycleCursor, limits ExpiryLimits) (*ExpiryPage, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	row, err := BucketRow(r, l.bucket)
	if err != nil {
		return nil, err
	}
	feed, err := FeedHead(r, l.bucket)
	if err != nil {
		return nil, err
	}
	w := &expiryWalk{
		feed:        feed,
		expiryJudge: expiryJudge{l, r, cluster, row, now, func(Rule) bool { return true }}, limits: limits, page: ExpiryPage{WaitMs: math.MaxInt64},
		at: &pb.LifecycleCursor{Uploads: after.GetUploads(), Name: after.GetName(), First: after.GetFirst(), Newer: after.GetNewer()},
	}
	if !w.at.Uploads {
		versions := l.listPrefixes(func(r *lifecycle.Rule) bool { return r.ExpiresCurrent() || r.ExpiresNoncurrent() || r.ExpiredMarkers })
		if err := w.walk(l.bucket, "", versions); err != nil || w.page.Next != nil {
			return &w.page, err
		}
		w.at = &pb.LifecycleCursor{Uploads: true}
	}
	err = w.walk(protocol.GatewayBucket, uploadRecordsOf(l.bucket), l.listPrefixes(func(r *lifecycle.Rule) bool { return r.UploadDays > 0 }))
	return &w.page, err
}

// listPrefixes returns the sorted prefixes of the enabled rules for which the filter returns true, omitting any that a
// shorter prefix covers.
func (l *Lifecycle) listPrefixes(of func(*lifecycle.Rule) bool) (prefixes []string) {
	var all []string
	for i := range l.rules {
		if r := &l.rules[i]; !r.Disabled && of(r) {
			all = append(all, r.Prefix)
		}
	}
	slices.Sort(all)
	for _, prefix := range all {
		if len(prefixes) == 0 || !strings.HasPrefix(prefix, prefixes[len(prefixes)-1]) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

type expiryWalk struct {
	expiryJudge
	limits ExpiryLimits
	feed   *record.Feed
	at     *pb.LifecycleCursor
	page   ExpiryPage
}

// walk examines the rows whose names begin with base plus one of the prefixes, until the page is full.
func (w *expiryWalk) walk(bucket, base string, prefixes []string) error {
	for _, prefix := range prefixes {
		var failed error
		err := WalkVersions(w.r, bucket, base+prefix, w.at.Name, VersionFromPB(w.at.First), func(v *Stored) bool {
			if w.page.Examined == w.limits.Examined || len(w.page.Due) == w.limits.Due {
				w.page.Next = w.at
				return false
			}
			failed = w.examine(v)
			return failed == nil
		})
		if err = cmp.Or(err, failed); err != nil || w.page.Next != nil {
			return err
		}
	}
	return nil
}

func (w *expiryWalk) examine(v *Stored) (err error) {
	if v.Name != w.at.Name {
		w.at.Newer = 0
	}
	w.at.Name, w.at.First = v.Name, cmp.Or(v.First, v.Version)
	w.page.Examined++
	var found verdict
	if w.at.Uploads {
		found = w.judgeUpload(v)
	} else if found, err = w.judgeVersion(v, int64(w.at.Newer)); err != nil {
		return err
	}
	// Object lock blocks only the expiry of noncurrent versions. Expiring the current version just adds a delete
	// marker, which a lock allows.
	locked := found.isDue() && v.Area == AreaHistory && IsLocked(w.cluster, w.row, v.Object, w.now.ElapsedMs, w.now.UnixMs)
	reader := ""
	if found.isDue() && !locked && !w.at.Uploads {
		if reader, err = findHoldingReader(w.r, w.feed, w.row, v); err != nil {
			return err
		}
	}
	switch {
	case found.isDue():
		w.page.Due = append(w.page.Due, Expiry{v, found.action, found.rule, locked || reader != "", reader})
	case found.action != pb.ExpiryAction_EXPIRY_ACTION_NONE:
		w.page.WaitMs = min(w.page.WaitMs, found.waitMs)
	}
	if left := retentionLeft(v.Lock, w.now.ElapsedMs, w.now.UnixMs); locked && left > 0 && !v.Lock.LegalHold {
		w.page.WaitMs = min(w.page.WaitMs, left)
	}
	if v.Replaced != nil && (locked || reader != "" || !found.isDue()) {
		w.at.Newer++
	}
	return nil
}

// maxPreviewExamined bounds the rows that one page of a preview examines.
const maxPreviewExamined = 10_000

// PreviewLifecycle returns one page of what a bucket's rules, or those of the request, would expire. It evaluates each
// row as it is now, so it leaves out what only becomes due because something else expires.
func PreviewLifecycle(r Reader, q *pb.LifecyclePreviewRequest, now Instant) (*pb.LifecyclePreviewAnswer, error) {
	if err := cmp.Or(validateCreatable(q.Bucket), protocol.CheckPrefix(q.After.GetName())); err != nil {
		return nil, err
	}
	if q.DaysAhead > lifecycle.MaxDays {
		return nil, protocol.Errorf(protocol.InvalidArgument, "a dry run may look at most %d days ahead, not %d", lifecycle.MaxDays, q.DaysAhead)
	}
	bucket, err := BucketSettings(r, &pb.BucketGetRequest{Bucket: q.Bucket})
	if err != nil {
		return nil, err
	}
	if bucket.Bucket.State == pb.BucketState_BUCKET_STATE_ABSENT {
		return nil, protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", q.Bucket)
	}
	rules, err := findPreviewRules(r, q, now, bucket.Bucket.State)
	if err != nil {
		return nil, err
	}
	ahead := int64(q.DaysAhead) * lifecycle.DayMs
	page, err := rules.FindExpired(r, Instant{now.ElapsedMs + ahead, now.UnixMs + ahead}, q.After, ExpiryLimits{maxPreviewExamined, protocol.MaxListPage})
	if err != nil {
		return nil, err
	}
	answer := &pb.LifecyclePreviewAnswer{Next: page.Next, Version: bucket.Version}
	for _, e := range page.Due {
		item := &pb.Expiry{Action: e.Action, Rule: e.Rule, Name: e.Name, Size: e.Size, ModifiedUnixMs: e.ModifiedUnixMs, Locked: e.Locked, Reader: e.Reader}
		if e.Action == pb.ExpiryAction_EXPIRY_ACTION_UPLOAD {
			item.Name, item.Id, _ = splitUploadRecord(q.Bucket, e.Name)
		} else if bucket.Bucket.Versioning != pb.Versioning_VERSIONING_OFF {
			item.Id = VersionID(e.Object)
		}
		answer.Items = append(answer.Items, item)
	}
	return answer, nil
}

func findPreviewRules(r Reader, q *pb.LifecyclePreviewRequest, now Instant, bucket pb.BucketState) (*Lifecycle, error) {
	if len(q.Rules) == 0 {
		rules, err := ReadLifecycle(r, q.Bucket)
		if err == nil && rules == nil {
			err = protocol.Errorf(protocol.NotFound, "bucket %s has no lifecycle rules", q.Bucket)
		}
		return rules, err
	}
	c, sent, err := lifecycle.Decode(q.Rules)
	if err != nil {
		return nil, err
	}
	// Until a bucket is migrated, its objects' tags are in the gateways' legacy format. A preview of tag filters would
	// miss objects that the rules will delete.
	if bucket != pb.BucketState_BUCKET_STATE_CREATED && slices.ContainsFunc(c.Rules, func(r lifecycle.Rule) bool { return len(r.Tags) > 0 }) {
		return nil, notCreatedError("a preview of rules about tags", q.Bucket, bucket)
	}
	return &Lifecycle{bucket: q.Bucket, rules: c.Rules, start: startLifecycle(now, sent)}, nil
}
