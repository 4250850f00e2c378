package state

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A quota limits a bucket's bytes or its number of objects. A write is refused if it would both grow the bucket and
// leave it above its quota. So a bucket within its quota stays within it, and one above a lowered quota never grows.
// The only exception is a recovery (quota_recovery.go).

// quotaKinds are the parts of usage that count for a quota.
//
// Delete markers do not count against a quota, because a delete must never be refused. Nor do puts in progress: the
// staged blocks of an overwrite, move or multipart completion would count twice, and concurrent puts that do not all
// fit could all fail halfway. The leader bounds those outside the log (package reservation).
var quotaKinds = []struct {
	kind         usageKind
	name, remedy string
}{
	{usageCurrent, "current objects", "delete objects"},
	{usageNoncurrent, "noncurrent versions", "delete noncurrent versions"},
	{usageTrash, "trash", "empty the trash"},
	{usageSnapshots, "snapshots", "delete snapshots"},
	{usageUploads, "multipart uploads", "abort multipart uploads"},
}

// total returns the usage that counts against a quota.
func (u usage) total() (sum amount) {
	for _, k := range quotaKinds {
		sum.add(u[k.kind], 1)
	}
	return sum
}

// quotaField is the entry of bucketFields for quotas. It has no reset function, so that a client cannot remove a quota
// by deleting and recreating the bucket.
var quotaField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		if max(c.GetQuotaBytes(), c.GetQuotaObjects()) > math.MaxInt64 {
			return protocol.Errorf(protocol.InvalidArgument, "a quota must be at most %d, not %d",
				uint64(math.MaxInt64), max(c.GetQuotaBytes(), c.GetQuotaObjects()))
		}
		return nil
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.QuotaBytes != nil {
			f.addNumber(35).addNumber(*c.QuotaBytes)
		}
		if c.QuotaObjects != nil {
			f.addNumber(36).addNumber(*c.QuotaObjects)
		}
	},
	change: changeQuota,
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.Quota = quotaToPB(row) },
}

func changeQuota(a *applier, _ string, row *record.Bucket, c *pb.BucketChange) (changed []string, err error) {
	set := func(name string, field, wanted *uint64) {
		if wanted == nil || *wanted == *field {
			return
		}
		*field, changed = *wanted, append(changed, describeLimitValue(name, *wanted))
	}
	set("quota", &row.QuotaBytes, c.QuotaBytes)
	set("quota-objects", &row.QuotaObjects, c.QuotaObjects)
	if hasQuota(row) && !a.cluster.UsageCounted {
		return nil, stillCountingError()
	}
	return changed, nil
}

func stillCountingError() error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"the cluster is still counting the objects from before its upgrade, so a quota could not be exact; set it when `ashlar du` no longer says so")
}

func hasQuota(row *record.Bucket) bool { return row.QuotaBytes > 0 || row.QuotaObjects > 0 }

func quotaToPB(row *record.Bucket) *pb.Amount {
	if !hasQuota(row) {
		return nil
	}
	return &pb.Amount{Objects: row.QuotaObjects, Bytes: row.QuotaBytes}
}

// write is an object that a command is about to store.
type write struct {
	bucket, name string
	size         uint64
	imported     *record.Imported
	// removes is a current object that the command also deletes, or nil. restores has the content that the command moves
	// back into the bucket, or is zero.
	removes   *pb.ObjectVersion
	restores  removedContent
	allowance allowance
	// returnsTo is the owner of the deleted bucket that the write recreates. jobOwner is the owner that has begun the
	// job which writes. markerOwner is the owner in the object's metadata, which matters for a legacy bucket marker.
	returnsTo, jobOwner, markerOwner string
}

// guardQuota returns QuotaExceeded if a write does not fit the quota of its bucket, or of that bucket's owner.
func (a *applier) guardQuota(w write) error {
	if !a.cluster.QuotasUsed && !a.cluster.OwnersCounted || !a.m.enforces(QuotaHolds) {
		return nil
	}
	bucket := a.chargedBucket(w)
	return cmp.Or(a.guardBucketQuota(w, bucket), a.guardOwnerQuota(w, bucket))
}

// chargedBucket returns the bucket whose usage a write changes. For a part, it is that of the multipart upload.
func (a *applier) chargedBucket(w write) string {
	if w.bucket != protocol.GatewayBucket {
		return w.bucket
	}
	id, named := SplitMultipart(w.name)
	if id != "" && named == "" {
		return a.bucketOfParts(id)
	}
	return named
}

func (a *applier) guardBucketQuota(w write, bucket string) error {
	row := a.bucketRow(bucket)
	if !hasQuota(row) || a.wouldInherit(bucket) {
		return nil
	}
	used, most := a.usageOf(bucket), w.allowance.limit(quotaOf(row))
	if bucket == w.bucket && findExcess(most, used.total(), amount{1, w.size}) == nil {
		return nil
	}
	growth := a.tryWrite(w).changeOf(bucket).total()
	if limit := findExcess(most, used.total(), growth); limit != nil {
		return a.refuseGrowth(*limit, bucket, row, used, growth)
	}
	return nil
}

// isUnderQuota reports whether a bucket or its owner has a quota.
func (a *applier) isUnderQuota(bucket string) bool {
	return hasQuota(a.bucketRow(bucket)) || a.quotaOfOwner(a.chargeOf(bucket).owner) != nil
}

// guardLatePart refuses a part whose multipart upload has ended, if a quota applies. Such a part is charged to no bucket.
// A part's name lacks the bucket, so the bucket comes from the commit's condition or its authorization.
func (a *applier) guardLatePart(q *pb.CommitRequest) error {
	if a.level() < 5 || q.Bucket != protocol.GatewayBucket || !a.cluster.QuotasUsed && !a.cluster.OwnersCounted {
		return nil
	}
	id, named := SplitMultipart(q.Name)
	if id == "" || named != "" || a.bucketOfParts(id) != "" {
		return nil
	}
	buckets := a.asked.access.GetBuckets()
	if q.InBucket != nil {
		buckets = []string{q.InBucket.Bucket}
	}
	if slices.ContainsFunc(buckets, a.isUnderQuota) {
		return protocol.Errorf(protocol.NotFound, "the multipart upload %s was completed or aborted; start a new one", protocol.Quote(id))
	}
	return nil
}

// newTrial returns a scratch overlay of the state, whose usageChanges show what is done to it.
// This avoids duplicating the trash and versioning rules that decide what a write keeps or frees.
func (a *applier) newTrial() *applier {
	trial := &applier{tx: tx{base: &a.tx}, m: a.m, cluster: &record.Cluster{}, nowUnixMs: a.nowUnixMs, keepsNullVersions: a.keepsNullVersions}
	trial.asked.sender = 1 // Any number spares it the search for its sender.
	cluster, err := a.cluster.MarshalVT()
	a.noteError(cmp.Or(err, trial.cluster.UnmarshalVT(cluster)))
	trial.cluster.OwnersCounted, trial.cluster.OwnersCursor = false, "" // Nothing reads the overlay's usage of owners.
	return trial
}

// tryWrite simulates a write on a new trial, and returns that.
func (a *applier) tryWrite(w write) *applier {
	trial := a.newTrial()
	if a.err != nil {
		return trial
	}
	trial.takeRemoved(w.bucket, w.name, w.restores)
	trial.placeObject(w.bucket, w.name, &record.Object{Size: w.size, Imported: w.imported}, trial.findObject(keyObject(w.bucket, w.name)), nil)
	if r := w.removes; r != nil {
		if removed := trial.findObject(keyObject(r.Bucket, r.Name)); removed != nil {
			trial.removeObject(r.Bucket, r.Name, removed, pb.TrashCause_TRASH_CAUSE_DELETED)
		}
	}
	a.noteError(trial.err)
	return trial
}

// guardPage refuses to append blocks to a staged upload once the upload alone exceeds the bucket's quota, and so could
// never be committed. So an endless stream cannot fill the cluster through a bucket with a quota.
func (a *applier) guardPage(upload *record.Upload, blocks *pb.Blocks) error {
	if !a.cluster.QuotasUsed && !a.cluster.OwnersCounted {
		return nil
	}
	_, size := measureBlocks(blocks)
	size += upload.Size
	quota := a.bucketRow(upload.Bucket).QuotaBytes
	if quota > 0 && size > max(quota, a.usageOf(upload.Bucket).total().bytes) || a.outgrowsOwnerQuota(upload.Bucket, size) {
		// Only the commit is fully authorized, so this error must not name the bucket's usage, quota or owner.
		return protocol.Errorf(protocol.QuotaExceeded,
			"the upload has reached %s, which exceeds the quota of bucket %s or of its owner; "+
				"ask an operator to raise it with `ashlar bucket set %[2]s --quota` or `ashlar limit set`", text.Size(size), upload.Bucket)
	}
	return nil
}

// quotaLimit describes one of the two kinds of quota: on bytes, or on the number of objects.
type quotaLimit struct {
	of         func(amount) uint64
	show       func(uint64) string
	unit, flag string
	// flagUnit follows the number in a value of the flag.
	flagUnit string
}

var quotaLimits = []quotaLimit{
	{func(x amount) uint64 { return x.bytes }, text.Size, "", "--quota", "B"},
	{func(x amount) uint64 { return x.objects }, func(n uint64) string { return strconv.FormatUint(n, 10) }, " objects", "--quota-objects", ""},
}

func quotaOf(row *record.Bucket) amount { return amount{row.QuotaObjects, row.QuotaBytes} }

// findExcess returns the limit that growth would exceed, or nil.
func findExcess(quota, used, growth amount) *quotaLimit {
	for _, l := range quotaLimits {
		if exceeds(l.of(quota), l.of(used), l.of(growth)) {
			return new(l)
		}
	}
	return nil
}

// exceeds reports whether growth is positive and leaves the usage above the quota. A quota of 0 is no limit.
func exceeds(quota, used, growth uint64) bool {
	return quota > 0 && int64(growth) > 0 && growth > quota-min(used, quota)
}

// refuseGrowth returns the error for an exceeded quota, with a breakdown of the bucket's usage.
func (a *applier) refuseGrowth(l quotaLimit, bucket string, row *record.Bucket, used usage, growth amount) error {
	var parts []string
	shares, remedies := "", ""
	for _, k := range quotaKinds {
		if n := l.of(used[k.kind]); n > 0 {
			parts = append(parts, k.name+": "+l.show(n))
			remedies += k.remedy + ", "
		}
	}
	if len(parts) > 0 {
		shares, remedies = fmt.Sprintf(" (%s)", strings.Join(parts, ", ")), remedies+"or "
	}
	verb := "set"
	if a.checkBucketExists(bucket, row, nil) != nil { // the quota has outlived it
		verb = "create"
	}
	return protocol.Errorf(protocol.QuotaExceeded,
		"bucket %s has a quota of %s%s and uses %s%s, so %s more would not fit; %sraise the quota with `ashlar bucket %s %s %s`",
		bucket, l.show(l.of(quotaOf(row))), l.unit, l.show(l.of(used.total())), shares, l.show(l.of(growth)), remedies, verb, bucket, l.flag)
}
