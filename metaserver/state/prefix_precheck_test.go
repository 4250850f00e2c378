package state_test

import (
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

// precheck reads all pages of the check of a job.
func (m *machine) precheck(q *pb.PrefixCheckRequest, budget int) (pages int, err error) {
	for q.After = nil; pages == 0 || q.After != nil; pages++ {
		page, err := state.PrecheckJob(m.table, q, nil, 1, budget)
		if err != nil {
			return pages, err
		}
		q.After = page.Next
	}
	return pages, nil
}

func restoreCheck(at *pb.Version, how *pb.Restore) *pb.PrefixCheckRequest {
	return &pb.PrefixCheckRequest{Bucket: "docs", ToBucket: "docs", At: at, Restore: how}
}

// TestPrecheckRefusesExactlyTheJobsThatFail compares the check with the job itself, under quotas near the usage.
func TestPrecheckRefusesExactlyTheJobsThatFail(t *testing.T) {
	tier.Need(t, tier.CI)
	checkProperty(t, func(rt *rapid.T) {
		b, draw := newLimitTest(t, state.FeatureLevel), newDraw(rt)
		buckets := []string{"docs", "other"}
		for i, bucket := range buckets {
			b.mustApply(createBucketCommand(bucket, &pb.BucketChange{
				Owner: new([]string{"eve", "bob"}[draw(1+i)]), Versioning: pb.Versioning(draw(5) % 3 * draw(2)),
			}))
			b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
				Bucket: bucket, TrashKeepMs: uint64(draw(3) / 2 * 1e9), IfVersion: b.bucketInfo(bucket).Version,
			}}})
		}
		b.mustApply(countOwnersCommand(10))
		change := func() {
			for range 4 + draw(12) {
				bucket, name := buckets[draw(4)/3], fmt.Sprintf("%c/%d", 'x'+draw(2), draw(4))
				b.applyOne([]*record.Command{removeObjectCommand(bucket, name), sizedCommit(bucket, name, 1+draw(9))}[min(draw(4), 1)])
			}
		}
		change()
		at := b.mustApply(createSnapshotCommand("docs", "then", nil)).GetSnapshot().Snapshot.At
		change()
		q := &pb.PrefixCheckRequest{Bucket: "docs", Prefix: "x/", ToBucket: buckets[draw(2)], ToPrefix: "y/"}
		switch draw(4) {
		case 0:
			q.Moves = draw(3) > 0
		case 1:
			q.At = at
		default:
			q = restoreCheck(at, &pb.Restore{KeepsNew: draw(2) == 0, Undo: []string{"", "undo"}[draw(2)]})
		}
		near := func(used uint64, more int) uint64 {
			if q.Restore != nil { // It may take twice the quota.
				return (used + uint64(more) + 1) / 2
			}
			return used + uint64(more)
		}
		if used := b.usageOf(q.ToBucket).Total; draw(2) == 0 {
			b.mustApply(quotaCommand(q.ToBucket, near(used.GetBytes(), draw(25)), near(used.GetObjects(), draw(8))))
		} else {
			sum := b.sumOfOwner("eve")
			b.setLimit(identities.OwnerLimit("eve"), &pb.Limit{QuotaBytes: near(sum[0], 1+draw(25)), QuotaObjects: near(sum[1], draw(8))})
		}

		_, foreseen := b.precheck(q, 1+draw(4))
		begun := b.applyOne(state.CommandOfPrecheck(q))
		got := protocol.Kind(begun.Kind)
		if got == 0 {
			b.mustApply(copyStepCommand(state.VersionFromPB(begun.Version), protocol.MaxPrefixStep))
			list, err := state.ListPrefixJobs(b.table, &pb.PrefixListRequest{Job: begun.Version})
			if err != nil || list.Jobs[0].State != "done" {
				rt.Fatal(list, err)
			}
			for _, f := range list.Jobs[0].Copy.Failures {
				got = protocol.Kind(f.Kind)
			}
		}
		if foreseen == nil && got != 0 || foreseen != nil && protocol.KindOf(foreseen) != got {
			rt.Fatalf("%v ends with %v, but its check says: %v", q, got, foreseen)
		}
	})
}

func TestPrecheckNamesTheQuotaThatFits(t *testing.T) {
	c := newCopierAt(t, 10, 3) // From level 11 on, this restore needs no space.
	c.mustApply(createBucketCommand("docs", &pb.BucketChange{QuotaBytes: new(uint64(1000))}))
	for i := range 5 {
		c.mustApply(sizedCommit("docs", fmt.Sprint(i), 100))
	}
	at := c.keepAs("then")
	for i := range 4 {
		c.mustApply(sizedCommit("docs", fmt.Sprint(i), 101))
	}
	q := restoreCheck(at, &pb.Restore{Undo: "undo"})
	if _, err := c.precheck(q, 2); !strings.HasSuffix(fmt.Sprint(err), "`ashlar bucket set docs --quota 1304B`") {
		t.Errorf("with an undo snapshot: %v", err)
	}
	if _, err := c.precheck(restoreCheck(at, &pb.Restore{}), 2); err != nil {
		t.Errorf("without an undo snapshot: %v", err)
	}
	c.mustApply(quotaCommand("docs", 1304, 0))
	if pages, err := c.precheck(q, 2); err != nil || pages != 3 {
		t.Errorf("with the advised quota: %d pages, %v", pages, err)
	}
	c.mustApply(quotaCommand("docs", 2000, 0))
	if pages, err := c.precheck(q, 2); err != nil || pages != 1 {
		t.Errorf("with space for the whole bucket: %d pages, %v", pages, err)
	}
	outside := &pb.PrefixCheckRequest{Bucket: "docs", Prefix: "4", ToBucket: "docs", ToPrefix: "longer", After: &pb.PrefixCheckCursor{Name: "0"}}
	if _, err := state.PrecheckJob(c.table, outside, nil, 1, 1); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a cursor outside the prefix: %v", err)
	}
}

// A copy with blocks may wait for replicas, so the space that it frees may come after the next object needs it.
func TestPrecheckDoesNotCountOnACopyThatMayWait(t *testing.T) {
	c := newCopierAt(t, state.FeatureLevel, 3)
	c.mustApply(createBucketCommand("docs", &pb.BucketChange{}))
	c.commitPages(&pb.CommitRequest{Bucket: "source", Name: "a"}, []*pb.Blocks{blocksOf("a")}, 1, 2)
	c.mustApply(sizedCommit("source", "b", 50))
	c.mustApply(sizedCommit("docs", "a", 200))
	c.mustApply(quotaCommand("docs", 200, 0))
	if _, err := c.precheck(&pb.PrefixCheckRequest{Bucket: "source", ToBucket: "docs"}, 10); protocol.KindOf(err) != protocol.QuotaExceeded {
		t.Error(err)
	}
}

func TestPrecheckLetsADeletedBucketReturnAtItsQuota(t *testing.T) {
	c := newCopierAt(t, state.FeatureLevel, 3)
	c.mustApply(createBucketCommand("docs", &pb.BucketChange{QuotaBytes: new(uint64(100))}))
	c.putBucket("docs", 0, 1e9)
	at := c.mustApply(sizedCommit("docs", "a", 100)).Version
	c.mustApply(removeObjectCommand("docs", "a"))
	c.mustApply(deleteBucketCommand("docs"))
	q := restoreCheck(at, &pb.Restore{Undo: "undo"})
	if _, err := c.precheck(q, 10); err != nil {
		t.Fatal(err)
	}
	if job := c.finishJob(resultVersion(c.mustApply(state.CommandOfPrecheck(q))), 10); job.Objects != 1 {
		t.Error(job)
	}
}

// The job checks again, because a client may skip the check, and an object may change after it.
func TestPrecheckAndJobKeepToConditionsOnSSEC(t *testing.T) {
	c := newCopierAt(t, state.FeatureLevel, 3)
	c.mustApply(sizedCommit("docs", "a/plain", 1))
	c.mustApply(commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "a/sealed", UserMetadata: []*pb.Meta{{Key: protocol.EncryptedKey, Value: "mark"}}}))
	for i, denied := range []string{"a/plain", "a/sealed"} {
		q := &pb.PrefixCheckRequest{Bucket: "docs", Prefix: "a/", ToBucket: "docs", ToPrefix: fmt.Sprint(i, "/")}
		cmd := state.CommandOfPrecheck(q)
		cmd.Access = &record.AccessCheck{At: versionPB(c.Version()), RequiresSsec: i == 0, DeniesSsec: i == 1}
		if _, err := state.PrecheckJob(c.table, q, cmd.Access, 1, 10); protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("the check without %s: %v", denied, err)
		}
		job := c.stepJob(resultVersion(c.mustApply(cmd)), 10)
		if failed := job.Copy.Failures; job.Objects != 1 || len(failed) != 1 || failed[0].Name != denied {
			t.Errorf("the job without %s: %v", denied, job)
		}
	}
}

func TestPrecheckOfAForkOfThePast(t *testing.T) {
	b := newOwnerQuotaTest(t, &pb.Limit{QuotaBytes: 13})
	at := b.mustApply(createSnapshotCommand("docs", "then", nil)).GetSnapshot().Snapshot.At
	q := &pb.PrefixCheckRequest{Fork: &pb.BucketForkRequest{Bucket: "docs", At: at, ToBucket: "fork", Owner: "eve"}}
	if _, err := b.precheck(q, 10); protocol.KindOf(err) != protocol.QuotaExceeded {
		t.Errorf("with a byte too few: %v", err)
	}
	b.setLimit(identities.OwnerLimit("eve"), &pb.Limit{QuotaBytes: 14})
	if _, err := b.precheck(q, 10); err != nil {
		t.Error(err)
	}
}

func TestPrecheckLeavesOldUploadsToTheStart(t *testing.T) {
	b := newLimitTest(t, state.FeatureLevel)
	b.apply(createBucketCommand("docs", &pb.BucketChange{}), sizedCommit("docs", "a", 1), countOwnersCommand(10))
	b.mustApply(sizedCommit(protocol.GatewayBucket, multipartRecord("fork", "a", 1), 0))
	q := &pb.PrefixCheckRequest{Fork: &pb.BucketForkRequest{Bucket: "docs", ToBucket: "fork"}}
	b.refuses(protocol.Busy, state.CommandOfPrecheck(q))
	if _, err := b.precheck(q, 10); err != nil {
		t.Error(err)
	}
}
