package state_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestQuotaRefusesExactlyGrowth runs each random command also on a copy of the state without the quota. It must be
// refused if, and only if, it makes that copy grow above the quota. The bucket gets versions, locks and lifecycle
// rules, and after each command Check compares its usage with a recount.
func TestQuotaRefusesExactlyGrowth(t *testing.T) {
	tier.Need(t, tier.CI)
	checkProperty(t, func(rt *rapid.T) {
		e, draw := &expiryTest{bucketTest: newBucketTest(t)}, newDraw(rt)
		change := changeOfRules(t, 1, lifecycle.Rule{Prefix: "x/", Days: 1}, lifecycle.Rule{NoncurrentDays: 1, UploadDays: 1})
		if change.QuotaBytes = new(uint64(20)); draw(3) == 0 {
			change.Versioning, change.ObjectLock = pb.Versioning_VERSIONING_ENABLED, true
			change.DefaultRetention = &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, Days: 1}
		}
		e.run(createBucketCommand("docs", change))
		for range rapid.IntRange(10, 50).Draw(rt, "steps") {
			e.nowMs += int64(draw(3)) * lifecycle.DayMs / 2
			e.run(&record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}})
			e.compareWithoutQuota(rt, e.stamp(e.anyWriteOrSetting(draw)))
		}
	})
}

func (e *expiryTest) compareWithoutQuota(rt *rapid.T, c *record.Command) {
	before, free := e.usageOf("docs"), e.fork()
	exceeds := func(after *pb.BucketUsage) bool {
		above := func(of func(*pb.Amount) uint64) bool {
			return of(before.Quota) > 0 && of(after.Total) > max(of(before.Quota), of(before.Total))
		}
		return above((*pb.Amount).GetBytes) || above((*pb.Amount).GetObjects)
	}
	free.mustApply(e.stamp(quotaCommand("docs", 0, 0)))
	want, counted := protocol.Kind(free.applyOne(c).Kind), free.countedText()
	if want == 0 && exceeds(free.usageOf("docs")) {
		want, counted = protocol.QuotaExceeded, e.countedText()
	}
	if q := c.GetCommit(); q != nil && q.Removes == nil {
		e.wantQuotaCheck(q, want)
	}
	r := e.applyOne(c)
	if c.GetPutBucket() == nil && protocol.Kind(r.Kind) != want { // the copy has another version of the settings
		rt.Fatalf("%v: %s %s, want %s; the bucket had %v", c, protocol.Kind(r.Kind), r.Detail, want, before)
	}
	if got := e.countedText(); got != counted {
		rt.Fatalf("%v: the quota has left a trace: %s, want %s", c, got, counted)
	}
	if c.GetCopyPrefix() != nil && r.Kind == 0 {
		e.run(copyStepCommand(state.VersionFromPB(r.Version), protocol.MaxPrefixStep))
	}
	if exceeds(e.usageOf("docs")) {
		rt.Fatalf("%v: from %v to %v", c, before, e.usageOf("docs"))
	}
}

// countedText returns what a trial write changes in its copy of the cluster's row.
func (m *machine) countedText() string {
	c, err := state.ClusterRow(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	n := c.Counters
	return fmt.Sprint(c.Locks.GetDueElapsedMs(), n.Objects, n.LogicalBytes, n.NoncurrentObjects, n.DeleteMarkers, n.TrashObjects)
}

// anyVersionCommand returns a command that deletes, locks or expires versions.
func (b bucketTest) anyVersionCommand(draw func(int) int) *record.Command {
	expire, ids := &record.Expire{Bucket: "docs"}, []*pb.DeleteItem{{Name: "x/a", VersionId: protocol.NullVersionID}}
	for _, bucket := range []string{"docs", protocol.GatewayBucket} {
		err := state.WalkVersions(b.table, bucket, "", "", protocol.Version{}, func(v *state.Stored) bool {
			if bucket == "docs" {
				ids = append(ids, &pb.DeleteItem{Name: v.Name, VersionId: state.VersionID(v.Object)})
			}
			if bucket == "docs" || strings.HasPrefix(v.Name, protocol.MultipartPrefix) {
				expire.Items = append(expire.Items, &record.ExpireItem{Name: v.Name, First: state.VersionToPB(state.FirstVersion(v.Object)), Upload: bucket != "docs"})
			}
			return true
		})
		if err != nil {
			b.tb.Fatal(err)
		}
	}
	switch item := ids[draw(len(ids))]; draw(6) {
	case 0:
		return &record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "docs", Name: item.Name, VersionId: item.VersionId, Change: &pb.LockChange{LegalHold: new(draw(2) == 0)}}}}
	case 1:
		return &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: item.Name, KeepId: true}}}
	case 2, 3:
		return &record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{item}, BypassGovernance: draw(2) == 0}}}
	}
	return expireCommand(expire)
}

func (b bucketTest) wantQuotaCheck(q *pb.CommitRequest, want protocol.Kind) {
	b.tb.Helper()
	if _, err := state.CheckQuota(b.table, &pb.QuotaCheckRequest{Bucket: q.Bucket, Name: q.Name, Size: q.Size}, protocol.DefaultOwner); protocol.KindOf(err) != want {
		b.tb.Fatalf("the check of %v: %v, want %s", q, err, want)
	}
}

// fork returns a machine with a copy of the state.
func (m *machine) fork() *machine {
	var rows []state.Mutation
	err := m.table.Scan([]byte{0}, nil, func(key, value []byte) bool {
		rows = append(rows, state.Mutation{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		return true
	})
	copied := table.NewMemory()
	if err != nil || copied.Write(rows) != nil {
		m.tb.Fatal("cannot copy the table", err)
	}
	out := newMachineOn(m.tb, copied)
	out.unchecked = true
	return out
}

func (b bucketTest) anyWriteOrSetting(draw func(int) int) *record.Command {
	anyObject := func() (bucket, name string) {
		switch name = []string{"x/a", "x/b", "y/a"}[draw(3)]; draw(6) {
		case 0:
			return "other", name
		case 1:
			return protocol.GatewayBucket, multipartRecord("docs", "a", draw(2))
		case 2:
			return protocol.GatewayBucket, multipartPart(draw(2), draw(2))
		}
		return "docs", name
	}
	bucket, name := anyObject()
	q := sizedRequest(bucket, name, draw(12))
	switch draw(20) {
	case 0:
		return quotaCommand("docs", uint64(10*draw(4)), uint64(draw(6)))
	case 1:
		return updateBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning(draw(3))})
	case 2, 3:
		return &record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, TrashKeepMs: uint64(draw(3)), IfVersion: b.bucketInfo(bucket).Version}}}
	case 4, 5:
		return removeObjectCommand(bucket, name)
	case 6, 7:
		return restoreObjectCommand(bucket, name)
	case 8:
		return copyPrefixOf([]string{"docs", "other"}[draw(2)], "x/", "docs", "y/", draw(2) == 0)
	case 9, 10:
		q.Removes = b.currentVersion(anyObject())
	case 11, 12, 13, 14:
		return b.anyVersionCommand(draw)
	}
	return commitCommand(q)
}

func copyPrefixOf(bucket, prefix, toBucket, toPrefix string, moves bool) *record.Command {
	return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{Bucket: bucket, Prefix: prefix, ToBucket: toBucket, ToPrefix: toPrefix, Moves: moves}}}
}

func TestQuotaErrorSaysWhatUsesTheSpace(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{QuotaBytes: new(uint64(4096)), QuotaObjects: new(uint64(3))}))
	b.setTrash("docs", 1000)
	b.apply(sizedCommit("docs", "a", 1536), sizedCommit("docs", "a", 2048))
	if got, want := b.applyOne(sizedCommit("docs", "b", 513)).Detail, "bucket docs has a quota of 4.0 KiB and uses 3.5 KiB (current objects: 2.0 KiB, trash: 1.5 KiB), "+
		"so 513 B more would not fit; delete objects, empty the trash, or raise the quota with `ashlar bucket set docs --quota`"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	b.mustApply(sizedCommit("docs", "b", 512))
	if got, want := b.applyOne(sizedCommit("docs", "c", 0)).Detail, "bucket docs has a quota of 3 objects and uses 3 (current objects: 2, trash: 1), "+
		"so 1 more would not fit; delete objects, empty the trash, or raise the quota with `ashlar bucket set docs --quota-objects`"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestQuotaOutlivesItsBucket(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{QuotaBytes: new(uint64(10))}))
	b.mustApply(deleteBucketCommand("docs"))
	if r := b.applyOne(sizedCommit("docs", "a", 11)); !strings.Contains(r.Detail, "`ashlar bucket create docs --quota`") {
		t.Errorf("a put into the deleted bucket: %v", r)
	}
	b.mustApply(createBucketCommand("docs", nil))
	b.refuses(protocol.QuotaExceeded, sizedCommit("docs", "a", 11))
	b.refuses(protocol.InvalidArgument, quotaCommand("docs", 1<<63, 0))
	b.mustApply(quotaCommand("docs", 0, 0))
	b.mustApply(sizedCommit("docs", "a", 11))
}

func TestPrefixCopyTakesWhatFits(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{QuotaBytes: new(uint64(10))}))
	b.apply(sizedCommit("other", "a", 6), sizedCommit("other", "b", 6), sizedCommit("other", "c", 4))
	run := func(c *record.Command) *pb.PrefixCopy {
		b.mustApply(copyStepCommand(state.VersionFromPB(b.mustApply(c).Version), protocol.MaxPrefixStep))
		jobs, err := state.PrefixJobs(b.table, true)
		if err != nil {
			t.Fatal(err)
		}
		return jobs[len(jobs)-1].Copy
	}
	if c := run(copyPrefixOf("other", "", "docs", "x/", true)); c.Failed != 1 || c.Failures[0].Name != "b" || protocol.Kind(c.Failures[0].Kind) != protocol.QuotaExceeded {
		t.Errorf("the move into the bucket: %v", c)
	}
	b.wantUsage("other", "current 1/6")
	if c := run(copyPrefixOf("docs", "x/", "docs", "y/", true)); c.Failed != 0 {
		t.Errorf("a move within the full bucket: %v", c)
	}
	b.wantUsage("docs", "current 2/10")
}

// TestPagesOfWhatCanNeverFit: an upload may become as large as anything that it could replace, and no larger.
func TestPagesOfWhatCanNeverFit(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(3, 3)
	b := bucketTest{m}
	b.mustApply(sizedCommit("docs", "a", 200))
	b.mustApply(quotaCommand("docs", 150, 0))
	b.mustApply(openSessionCommand("s"))
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: b.sessionCall("s", 1, 1), Upload: idOf("u"), Bucket: "docs"}}})
	page := func(n uint32) *record.Command {
		return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Upload: idOf("u"), Page: n, Blocks: blocksOf("x"), Claims: claimsOf(1, b.Version(), 1, 2)}}}
	}
	b.mustApply(page(0))
	b.mustApply(page(1))
	b.refuses(protocol.QuotaExceeded, page(2))
	b.refuses(protocol.QuotaExceeded, commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "b", Upload: idOf("u"), Size: 200}))
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a", Upload: idOf("u"), Size: 200})
	b.wantUsage("docs", "current 1/200")
}
