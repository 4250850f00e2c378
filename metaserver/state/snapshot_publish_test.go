package state_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func showing(bucket, snapshot string) *pb.BucketChange {
	return &pb.BucketChange{Shows: &pb.SnapshotRef{Bucket: bucket, Name: snapshot}}
}

func TestPublishedSnapshotIsReadLikeABucket(t *testing.T) {
	c, random := newRestorer(t, &pb.BucketChange{Versioning: versioningEnabled, Owner: new("eve")}), rand.New(rand.NewPCG(1, 0))
	for range 30 {
		c.changeAtRandom(random, true)
	}
	c.mustApply(commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "open", Attributes: &pb.Attributes{Tags: tagsPB("k=v"), Acl: publicACL(), Owner: "bob"}}))
	past := c.readContents("docs")
	in := func(bucket string) map[string]string {
		renamed := map[string]string{}
		for name, content := range past {
			renamed[bucket+strings.TrimPrefix(name, "docs")] = content
		}
		return renamed
	}
	c.keepAs("monday")
	for range 30 {
		c.changeAtRandom(random, true)
	}
	c.mustApply(createBucketCommand("shown", showing("docs", "monday")))
	c.wantContents("shown", in("shown"))

	o, err := bucketTest{c.machine}.stat("shown", "open")
	if at := o.GetAttributes(); err != nil || o.Bucket != "shown" || o.VersionId != "" || at.GetAcl() != nil || at.GetOwner() != "" || len(at.GetTags().GetTags()) != 1 {
		t.Errorf("%v: %v", o, err)
	}
	if rules, err := state.ObjectAccess(c.table, &record.CheckedObject{Bucket: "shown", Name: "open"}); err != nil || rules == nil || len(rules.Tags) != 1 || rules.ACL != nil {
		t.Errorf("a policy sees %v: %v", rules, err)
	}
	if info := c.bucketInfo("shown"); info.Owner != "eve" {
		t.Errorf("the bucket is %v", info)
	}

	if page, err := state.ListObjects(c.table, &pb.ListRequest{Bucket: "shown", At: versionPB(c.Version())}); protocol.KindOf(err) != protocol.BeyondHorizon {
		t.Errorf("its own past is %v: %v", page, err)
	}

	c.finishJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "shown", ToBucket: "copy"}), 3)
	c.wantContents("copy", in("copy"))

	job := c.beginJob(&pb.CopyPrefixRequest{Bucket: "shown", ToBucket: "late"})
	c.wantRefusal(protocol.BucketExists, createBucketCommand("late", showing("docs", "monday")))
	c.wantRefusal(protocol.PreconditionFailed, deleteSnapshotCommand("docs", "monday"))
	c.mustApply(deleteBucketCommand("shown"))
	if info := c.stepJob(job, 3); info.State != "canceled" || !info.Copy.Lapsed || info.Objects > 0 {
		t.Errorf("a copy of a deleted bucket: %v", info)
	}
	c.mustApply(deleteSnapshotCommand("docs", "monday"))
	c.wantContents("shown", map[string]string{})
}

func TestPublishedSnapshotIsReadOnly(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", nil))
	stored := b.store(sizedRequest("docs", "x", 1))
	b.store(sizedRequest("implicit", "x", 1))
	at := b.mustApply(createSnapshotCommand("docs", "monday", nil)).GetSnapshot().Snapshot.At
	b.refuses(protocol.NotFound, createBucketCommand("shown", showing("docs", "sunday")))
	b.refuses(protocol.BucketExists, updateBucketCommand("docs", showing("docs", "monday")))
	b.refuses(protocol.BucketExists, updateBucketCommand("implicit", showing("docs", "monday")))
	b.refuses(protocol.PreconditionFailed, createBucketCommand("shown", &pb.BucketChange{Owner: new("eve"), Shows: showing("docs", "monday").Shows}))
	b.mustApply(createBucketCommand("shown", showing("docs", "monday")))
	b.refuses(protocol.PreconditionFailed, createBucketCommand("twice", showing("docs", "monday")))

	for _, c := range []*record.Command{
		sizedCommit("shown", "new", 1),
		commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "moved", Removes: &pb.ObjectVersion{Bucket: "shown", Name: "x", Version: stored}}),
		removeObjectCommand("shown", "x"),
		deleteVersionsCommand("shown", &pb.DeleteItem{Name: "x", VersionId: "null"}),
		restoreObjectCommand("shown", "x"),
		setAttributesCommand("shown", "x", &pb.AttributeChange{Tags: tagsPB("k=v")}),
		{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "shown"}}},
		copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "shown"}),
		copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "shown", ToBucket: "docs", Moves: true}),
		copyPastCommand(&pb.CopyPastRequest{Bucket: "docs", At: at, ToBucket: "shown"}),
		createSnapshotCommand("shown", "chain", nil),
		updateBucketCommand("shown", &pb.BucketChange{Versioning: versioningEnabled}),
		updateBucketCommand("shown", &pb.BucketChange{FeedKeepMs: new(uint64(1000))}),
		updateBucketCommand("shown", &pb.BucketChange{SnapshotSchedule: &pb.SnapshotSchedule{EveryMs: hourMs, Last: 1}}),
		updateBucketCommand("shown", changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: sampleLifecycle()})),
	} {
		b.refuses(protocol.ReadOnly, c)
	}
	b.mustApply(updateBucketCommand("shown", changeOfSettings(&pb.BucketSetting{Kind: kindCORS, Value: []byte("{}")})))
	if _, err := state.ListVersions(b.table, &pb.VersionListRequest{Bucket: "shown"}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("its versions: %v", err)
	}
	if _, err := state.FindObjects(b.table, &pb.FindRequest{Bucket: "shown"}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a search in it: %v", err)
	}
}
