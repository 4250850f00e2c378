package state_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func ownedBucketCommand(bucket, owner string) *record.Command {
	return createBucketCommand(bucket, &pb.BucketChange{Owner: &owner})
}

func ownedMarkerCommand(bucket, owner string) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: "bucket/" + bucket, UserMetadata: []*pb.Meta{{Key: "s3:owner", Value: owner}}})
}

var bucketsOfOwners = []string{"docs", "other", "third"}

// sumOfOwner adds up the bytes, objects and buckets of an owner from the responses about single buckets. It fails unless
// the listing of owners agrees.
func (m *machine) sumOfOwner(owner string) (sum [3]uint64) {
	m.tb.Helper()
	for _, bucket := range bucketsOfOwners {
		row, _ := state.BucketRow(m.table, bucket)
		info, count := m.bucketInfo(bucket), uint64(1)
		if info.State == pb.BucketState_BUCKET_STATE_ABSENT {
			info.Owner, count = row.FormerOwner, 0
		}
		if total := m.usageOf(bucket).Total; cmp.Or(info.Owner, protocol.DefaultOwner) == owner {
			sum = [3]uint64{sum[0] + total.GetBytes(), sum[1] + total.GetObjects(), sum[2] + count}
		}
	}
	ans, err := state.ListOwnerUsage(m.table, &pb.OwnerUsageRequest{Owner: owner})
	if u := cmp.Or(ans.GetOwners()...); err != nil || sum != [3]uint64{u.GetBytes(), u.GetObjects(), u.GetBuckets()} {
		m.tb.Fatalf("the buckets of %s have %v, and the listing %v: %v", owner, sum, u, err)
	}
	return sum
}

func (b bucketTest) anyCommandOfOwners(draw func(int) int) *record.Command {
	bucket, second, owner := bucketsOfOwners[draw(3)], bucketsOfOwners[draw(3)], []string{"eve", "eve", "bob", ""}[draw(4)]
	switch draw(24) {
	case 0, 1:
		return ownedBucketCommand(bucket, owner)
	case 2:
		return updateBucketCommand(bucket, &pb.BucketChange{Owner: &owner})
	case 3:
		return deleteBucketCommand(bucket)
	case 4:
		return deleteCommand(bucket, "x/a", "x/b", "y/a", "y/b")
	case 5:
		return ownedMarkerCommand(bucket, owner)
	case 6:
		return removeObjectCommand(protocol.GatewayBucket, "bucket/"+bucket)
	case 7:
		c := forkCommand(bucket, second, nil)
		c.GetForkBucket().Owner = owner
		return c
	case 8:
		return createSnapshotCommand(bucket, "kept", nil)
	case 9:
		if s, _ := state.FindSnapshot(b.table, bucket, "kept"); s != nil {
			return restoreCommand(bucket, "", s.At, &pb.Restore{})
		}
	}
	return b.anyWriteOrSetting(draw)
}

// TestOwnerQuotaRefusesExactlyGrowth counts the owners while buckets change, also within one log entry. Then it runs each
// random command also on a copy of the state without the quota, as TestQuotaRefusesExactlyGrowth does.
func TestOwnerQuotaRefusesExactlyGrowth(t *testing.T) {
	tier.Need(t, tier.CI)
	checkProperty(t, func(rt *rapid.T) {
		b, draw, eve := newLimitTest(t, 5), newDraw(rt), identities.OwnerLimit("eve")
		b.mustApply(ownedBucketCommand("docs", "eve"))
		for range bucketsOfOwners {
			b.apply(b.anyCommandOfOwners(draw), b.anyCommandOfOwners(draw), countOwnersCommand(1), b.anyCommandOfOwners(draw))
			b.sumOfOwner("eve")
		}
		b.mustApply(countOwnersCommand(10))
		quota := [3]uint64{uint64(10 * draw(4)), uint64(draw(5)), uint64(1 + draw(3))}
		b.setLimit(eve, &pb.Limit{QuotaBytes: quota[0], QuotaObjects: quota[1], QuotaBuckets: quota[2]})
		for range rapid.IntRange(10, 50).Draw(rt, "steps") {
			c, before, free := b.anyCommandOfOwners(draw), b.sumOfOwner("eve"), b.fork()
			exceeds := func(m *machine) (found bool) {
				for i, n := range m.sumOfOwner("eve") {
					found = found || quota[i] > 0 && n > max(quota[i], before[i])
				}
				return found
			}
			free.setLimit(eve, &pb.Limit{RequestsPerSecond: 1})
			want := protocol.Kind(free.applyOne(c).Kind)
			if c.GetDelete() != nil || c.GetDeleteVersions() != nil || c.GetDeleteBucket() != nil { // always allowed
				before = free.sumOfOwner("eve")
			}
			if exceeds(free) {
				want = protocol.QuotaExceeded
			}
			r := b.applyOne(c)
			isRefusedEarly := protocol.Kind(r.Kind) == protocol.QuotaExceeded && (want != 0 || c.GetForkBucket() != nil)
			if protocol.Kind(r.Kind) != want && !isRefusedEarly {
				rt.Fatalf("%v: %s %s, want %s; the owner had %v of %v", c, protocol.Kind(r.Kind), r.Detail, want, before, quota)
			}
			if r.Kind == 0 && (c.GetCopyPrefix() != nil || c.GetCopyPast() != nil || c.GetForkBucket() != nil) {
				b.applyOne(copyStepCommand(state.VersionFromPB(r.Version), protocol.MaxPrefixStep))
			}
			if b.sumOfOwner(protocol.DefaultOwner); exceeds(b.machine) {
				rt.Fatalf("%v: from %v to %v, with the quota %v", c, before, b.sumOfOwner("eve"), quota)
			}
		}
	})
}

func newOwnerQuotaTest(t *testing.T, quota *pb.Limit) bucketTest {
	b := newLimitTest(t, 5)
	b.apply(ownedBucketCommand("docs", "eve"), sizedCommit("docs", "a", 7), countOwnersCommand(10))
	b.setLimit(identities.OwnerLimit("eve"), quota)
	return b
}

func (b bucketTest) sentBy(owner string, c *record.Command) *record.Command {
	c.Access = &record.AccessCheck{At: versionPB(b.Version()), Owner: owner}
	return c
}

func TestOwnerQuotaAndDeletedBuckets(t *testing.T) {
	b := newOwnerQuotaTest(t, &pb.Limit{QuotaBytes: 10, QuotaBuckets: 1})
	b.setTrash("docs", 1000)
	at := versionPB(b.Version())
	b.apply(removeObjectCommand("docs", "a"), deleteBucketCommand("docs"), ownedBucketCommand("other", "eve"))
	b.refuses(protocol.QuotaExceeded, sizedCommit("other", "a", 4)) // The trash still counts.
	b.refuses(protocol.QuotaExceeded, restoreObjectCommand("docs", "a"))
	b.refuses(protocol.QuotaExceeded, restoreCommand("docs", "", at, &pb.Restore{}))
	b.mustApply(deleteBucketCommand("other"))
	b.refuses(protocol.QuotaExceeded, b.sentBy("eve", sizedCommit("other", "a", 1))) // It would be the default owner's.
	b.mustApply(b.sentBy("eve", restoreObjectCommand("docs", "a")))
	job := b.mustApply(b.sentBy("eve", copyPrefixOf("docs", "", "other", "", false)))
	b.mustApply(copyStepCommand(state.VersionFromPB(job.Version), protocol.MaxPrefixStep))
	if b.wantUsage("other", ""); b.sumOfOwner("eve") != [3]uint64{7, 1, 1} {
		t.Error(b.sumOfOwner("eve"))
	}
}

func TestOwnerQuotaErrorHidesUsage(t *testing.T) {
	b := newOwnerQuotaTest(t, &pb.Limit{QuotaBytes: 10})
	for caller, quota := range map[string]string{"eve": "of 10 B", "bob": "on bytes"} {
		got := b.applyOne(b.sentBy(caller, sizedCommit("docs", "b", 4))).Detail
		_, early := state.CheckQuota(b.table, &pb.QuotaCheckRequest{Bucket: "docs", Name: "b", Size: 4}, caller)
		if !strings.HasPrefix(got, `the owner "eve" has a total quota `+quota+", and 4 B more would not fit") || strings.ContainsAny(got, "37") ||
			!strings.Contains(fmt.Sprint(early), got) {
			t.Errorf("%s gets %q, and before the upload %v", caller, got, early)
		}
	}
}

func TestOwnerUsageHasPages(t *testing.T) {
	b := newLimitTest(t, 5)
	b.unchecked = true
	const owners = protocol.MaxListPage + 2
	for i := range owners {
		b.mustApply(ownedBucketCommand(fmt.Sprint("bucket", i), fmt.Sprint(owners-i)))
	}
	for range 3 { // before, during and after the count
		var buckets uint64
		for q, more := (&pb.OwnerUsageRequest{}), true; more; more = q.After != "" {
			ans, err := state.ListOwnerUsage(b.table, q)
			if err != nil || len(ans.Owners) > protocol.MaxListPage {
				t.Fatal(len(ans.GetOwners()), err)
			}
			for _, u := range ans.Owners {
				buckets += u.Buckets
			}
			q.After = ans.Next
		}
		if buckets != owners {
			t.Errorf("the listing has %d buckets, want %d", buckets, owners)
		}
		b.mustApply(countOwnersCommand(protocol.MaxListPage))
	}
}

func TestOwnerQuotaStopsStagedUploads(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(5, 3)
	b.apply(ownedBucketCommand("docs", "eve"), sizedCommit("docs", "a", 77), countOwnersCommand(10), openSessionCommand("s"))
	b.setLimit(identities.OwnerLimit("eve"), &pb.Limit{QuotaBytes: 155})
	create := &record.CreateUpload{Call: b.sessionCall("s", 1, 1), Upload: idOf("u"), Bucket: "docs"}
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: create}})
	page := func(n uint32) *record.Command {
		q := &pb.UploadAppendRequest{Upload: idOf("u"), Page: n, Blocks: blocksOf("x"), Claims: claimsOf(1, b.Version(), 1, 2)}
		return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: q}}
	}
	b.mustApply(page(0))
	b.refuses(protocol.QuotaExceeded, page(1))
	b.refuses(protocol.QuotaExceeded, commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "b", Upload: idOf("u"), Size: 100}))

	// The sender may be another tenant.
	ofOwner := b.applyOne(page(1)).Detail
	b.mustApply(quotaCommand("docs", 166, 0))
	if ofBucket := b.applyOne(page(1)).Detail; ofBucket != ofOwner || strings.Contains(ofOwner, "eve") || strings.ContainsAny(ofOwner, "567") {
		t.Errorf("the errors describe the bucket: %q, %q", ofOwner, ofBucket)
	}
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a", Upload: idOf("u"), Size: 100})
	if got := b.sumOfOwner("eve"); got != [3]uint64{100, 1, 1} {
		t.Error(got)
	}

	create = &record.CreateUpload{Call: b.sessionCall("s", 2, 2), Upload: idOf("v"), Bucket: "absent"}
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: create}})
	first, second := b.sentBy("eve", page(0)), b.sentBy("eve", page(1))
	first.GetAppendUpload().Upload, second.GetAppendUpload().Upload = create.Upload, create.Upload
	b.mustApply(first)
	b.refuses(protocol.QuotaExceeded, second)
}

func TestInterruptedBucketDeletionKeepsPartsInQuota(t *testing.T) {
	b, deletion := newOwnerQuotaTest(t, &pb.Limit{QuotaBytes: 10}), deleteBucketCommand("other")
	b.mustApply(ownedBucketCommand("other", "eve"))
	b.mustApply(sizedCommit(protocol.GatewayBucket, multipartRecord("other", "a", 1), 0))
	b.mustApply(sizedCommit(protocol.GatewayBucket, multipartPart(1, 1), 3))
	b.refuses(protocol.Busy, deletion)
	b.refuses(protocol.QuotaExceeded, sizedCommit("docs", "b", 1))

	b.mustApply(sizedCommit("other", "new", 0))
	if q, err := state.BlockingUploads(b.table, deletion); q != nil || err != nil {
		t.Fatalf("a bucket that cannot be deleted would lose %v: %v", q, err)
	}
	b.mustApply(removeObjectCommand("other", "new"))
	q, err := state.BlockingUploads(b.table, deletion)
	if err != nil {
		t.Fatal(err)
	}
	b.mustApply(&record.Command{Body: &record.Command_Delete{Delete: q}})
	b.mustApply(deletion)
	b.wantUsage(protocol.GatewayBucket, "")
	b.mustApply(sizedCommit("docs", "b", 3))
}

func TestLatePartEscapesNoQuota(t *testing.T) {
	b := newOwnerQuotaTest(t, &pb.Limit{QuotaBytes: 10})
	b.apply(ownedBucketCommand("other", "bob"), quotaCommand("other", 10, 0), ownedBucketCommand("third", "bob"))
	partFor := func(bucket string) *record.Command {
		c := b.sentBy("bob", sizedCommit(protocol.GatewayBucket, multipartPart(1, 1), 20))
		c.Access.Buckets = []string{bucket}
		return c
	}
	b.refuses(protocol.NotFound, partFor("docs"))
	b.refuses(protocol.NotFound, partFor("other"))
	b.mustApply(partFor("third"))
}
