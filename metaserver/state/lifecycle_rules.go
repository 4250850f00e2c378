package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's lifecycle rules are one of its settings. The leader scans the bucket (lifecycle_read.go) and proposes the
// items that it considers expired. Apply evaluates each item again (lifecycle_apply.go). Both use lifecycle_judge.go.

const kindLifecycle = pb.SettingKind_SETTING_KIND_LIFECYCLE

var lifecycleSetting = settingKind{
	kind: kindLifecycle, name: "lifecycle", maxSize: lifecycle.MaxSize,
	validate: func(_ string, value []byte) error {
		_, _, err := lifecycle.Decode(value)
		return err
	},
	stored: func(a *applier, _ string, row *record.Bucket, _ []byte) {
		row.Lifecycle.Version, a.cluster.LifecycleChanged = a.nextVersion(), a.nextVersion()
	},
}

// lifecycleField records in a bucket's row the time at which its lifecycle rules were stored.
var lifecycleField = bucketField{
	validate: func(string, *pb.BucketChange) error { return nil },
	describe: func(*request, *pb.BucketChange) {},
	change:   changeLifecycle,
	reset:    func(row *record.Bucket) { row.Lifecycle = nil },
	show:     func(row *record.Bucket, info *pb.BucketInfo) { info.Lifecycle = row.Lifecycle.GetVersion() },
}

func changeLifecycle(a *applier, _ string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	at := slices.IndexFunc(c.Settings, func(s *pb.BucketSetting) bool { return s.Kind == kindLifecycle })
	if at < 0 {
		return nil, nil
	}
	cursor := row.Lifecycle.GetCursor()
	if row.Lifecycle = nil; c.Settings[at].Remove {
		return nil, nil
	}
	_, sent, err := lifecycle.Decode(c.Settings[at].Value)
	if !a.m.enforces(DateByEarlierClock) {
		sent = 0
	}
	row.Lifecycle = startLifecycle(a.instant(), sent)
	row.Lifecycle.Cursor = cursor
	return nil, err
}

// startLifecycle returns the time at which lifecycle rules count as stored, using the earlier of the leader's and the
// client's clock. Otherwise a leader whose clock is ahead could make a rule's date pass at once.
func startLifecycle(at Instant, sentUnixMs int64) *record.LifecycleStart {
	if sentUnixMs > 0 {
		at.UnixMs = min(at.UnixMs, sentUnixMs)
	}
	return &record.LifecycleStart{UnixMs: max(at.UnixMs, 0), ElapsedMs: uint64(at.ElapsedMs)}
}

// Instant is a point in time on two clocks: the monotonic elapsed time recorded in the log, and a wall clock.
type Instant struct{ ElapsedMs, UnixMs int64 }

func (a *applier) instant() Instant { return Instant{int64(a.cluster.ElapsedMs), a.nowUnixMs} }

// IsExpiryPaused reports whether an operator or a restore of the metadata has paused lifecycle rules.
func IsExpiryPaused(c *record.Cluster) bool {
	return IsPaused(c, PausedLifecycle) || IsPaused(c, PausedNames)
}

// Lifecycle is the rules of one bucket.
type Lifecycle struct {
	bucket string
	rules  []lifecycle.Rule
	start  *record.LifecycleStart
}

// ReadLifecycle returns the rules of a bucket, or nil if it has none.
func ReadLifecycle(r Reader, bucket string) (*Lifecycle, error) {
	row, err := BucketRow(r, bucket)
	if err != nil || !HasSetting(row, kindLifecycle) {
		return nil, err
	}
	setting, err := BucketSetting(r, bucket, kindLifecycle)
	if err != nil {
		return nil, err
	}
	c, _, err := lifecycle.Decode(setting.GetValue())
	if err != nil || row.Lifecycle == nil {
		return nil, protocol.Errorf(protocol.Corrupt, "the lifecycle rules of bucket %s are damaged: %v", bucket, err)
	}
	return &Lifecycle{bucket: bucket, rules: c.Rules, start: row.Lifecycle}, nil
}

// BucketsExpiringByCount lists the buckets with versions and without a trash in which a rule expires versions by their
// number alone.
func BucketsExpiringByCount(r Reader) (buckets []string, err error) {
	var candidates []string
	err = scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if row.Lifecycle != nil && row.Versioning != pb.Versioning_VERSIONING_OFF && row.TrashKeepMs == 0 {
			candidates = append(candidates, string(key[1:]))
		}
		return true
	})
	return slices.DeleteFunc(candidates, func(bucket string) bool {
		l, _ := ReadLifecycle(r, bucket) // The scan of the bucket reports damaged rules.
		return l == nil || !slices.ContainsFunc(l.rules, func(rule lifecycle.Rule) bool { return rule.ExpiresByCount() })
	}), err
}

// WalkLifecycles calls fn for each bucket that has rules, by name, with the version that stored them.
func WalkLifecycles(r Reader, fn func(bucket string, stored protocol.Version)) error {
	return scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if row.Lifecycle != nil {
			fn(string(key[1:]), VersionFromPB(row.Lifecycle.Version))
		}
		return true
	})
}

// checkLifecycles checks that a bucket's row has a lifecycle start time if and only if the bucket has lifecycle rules.
func checkLifecycles(w *world) error {
	for b := range w.buckets.all {
		start := b.row.Lifecycle
		if (start != nil) != HasSetting(b.row, kindLifecycle) {
			return brokenInvariant("lifecycle", "%s has only one of its rules and their start", b.key)
		}
		stored := VersionFromPB(start.GetVersion())
		if start != nil && (stored.IsZero() || VersionFromPB(w.cluster.LifecycleChanged).Less(stored) || start.ElapsedMs > w.cluster.ElapsedMs) {
			return brokenInvariant("lifecycle", "the rules of %s were stored at version %s, after %d ms", b.key, stored, start.ElapsedMs)
		}
	}
	return nil
}
