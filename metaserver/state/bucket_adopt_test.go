package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// publicLabels are what a gateway of feature level 2 stores for an upload with public-read and one tag.
const publicLabels = `{"acl":[{"To":"` + protocol.Everybody + `","Permission":"READ"}],"tags":{"TagSet":{"Tag":[{"Key":"k","Value":"label"}]}}}`

func oldObjectRequest(name string) *pb.CommitRequest {
	return &pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: name}
}

func TestAdoptionLeavesNothingOut(t *testing.T) {
	b := newBucketTest(t)
	const corsName, aclName = "setting/docs/bucket/cors", "setting/docs/object/1/acl"
	marker := oldObjectRequest("bucket/docs")
	marker.UserMetadata = []*pb.Meta{{Key: "s3:owner", Value: "eve"}}
	created := b.store(marker)
	origin := b.store(&pb.CommitRequest{Bucket: "docs", Name: "revoked", Labels: &pb.Labels{Data: []byte(publicLabels)}})
	cors := &pb.AdoptItem{Source: corsName, SourceVersion: b.store(oldObjectRequest(corsName)), Setting: &pb.BucketSetting{Kind: kindCORS, Value: []byte("rules")}}
	acl := &pb.AdoptItem{Source: aclName, SourceVersion: b.store(oldObjectRequest(aclName)), Name: "revoked", Origin: origin, Change: &pb.AttributeChange{ReplaceAcl: true}}
	b.store(oldObjectRequest("setting/docs2/bucket/cors"))
	b.refuses(protocol.NotAdopted, updateBucketCommand("docs", nil))
	b.refuses(protocol.Changed, adoptCommand("docs", pb.BucketAdoptRequest_COPY, cors))

	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_THAW))
	cors.SourceVersion = b.store(oldObjectRequest(corsName))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	changes := []*record.Command{
		commitCommand(oldObjectRequest(aclName)), commitCommand(oldObjectRequest("bucket/docs")),
		removeObjectCommand(protocol.GatewayBucket, aclName), restoreObjectCommand(protocol.GatewayBucket, aclName),
		commitCommand(&pb.CommitRequest{Bucket: "other", Name: "moved", Removes: &pb.ObjectVersion{Bucket: protocol.GatewayBucket, Name: aclName, Version: acl.SourceVersion}}),
	}
	for _, c := range changes {
		b.refuses(protocol.Busy, c)
	}
	b.refuses(protocol.Busy, &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: protocol.GatewayBucket}}})
	b.refuses(protocol.Busy, copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: protocol.GatewayBucket, ToPrefix: "setting/docs/"}))

	b.refuses(protocol.Changed, adoptCommand("docs", pb.BucketAdoptRequest_COPY, acl))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_COPY, cors))
	for _, step := range []pb.BucketAdoptRequest_Step{pb.BucketAdoptRequest_FINISH, pb.BucketAdoptRequest_CLEAN} {
		b.refuses(protocol.Changed, adoptCommand("docs", step))
	}
	b.refuses(protocol.PreconditionFailed, adoptCommand("docs", pb.BucketAdoptRequest_THAW))
	if info := b.bucketInfo("docs", kindCORS); info.AdoptionCursor != corsName || len(info.Settings) > 0 {
		t.Fatalf("before the end: %v", info)
	}
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_COPY, acl))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FINISH))

	info := b.bucketInfo("docs", kindCORS)
	if info.Owner != "eve" || versionText(info.Created) != versionText(created) || len(info.Settings) != 1 {
		t.Errorf("adopted: %v", info)
	}
	for _, step := range []pb.BucketAdoptRequest_Step{pb.BucketAdoptRequest_FREEZE, pb.BucketAdoptRequest_CLEAN} {
		b.mustApply(adoptCommand("docs", step))
		for _, c := range changes {
			b.refuses(protocol.Unsupported, c)
		}
		for _, name := range []string{"bucket/docs", aclName, "setting/docs/object/2/acl"} {
			if _, err := b.stat(protocol.GatewayBucket, name); protocol.KindOf(err) != protocol.Unsupported {
				t.Errorf("after %s, the lookup of %s: %v", step, name, err)
			}
		}
	}
	if left, err := state.ListObjects(b.table, &pb.ListRequest{Bucket: protocol.GatewayBucket}); err != nil || len(left.Objects) != 1 {
		t.Errorf("only the setting of docs2 should be left: %v, %v", left, err)
	}

	// A copy that arrives late must not undo a later change.
	b.mustApply(setAttributesCommand("docs", "revoked", &pb.AttributeChange{Tags: tagsPB("l=new")}))
	acl.Change = &pb.AttributeChange{ReplaceAcl: true, Acl: publicACL()}
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_COPY, acl))
	if o, err := b.stat("docs", "revoked"); err != nil || attributesFromPB(o.Attributes) != (modelAttributes{tags: "k=label l=new"}) {
		t.Error(o, err)
	}
}

func TestAdoptionWaitsForJobs(t *testing.T) {
	b := newBucketTest(t)
	b.store(oldObjectRequest("bucket/docs"))
	b.store(oldObjectRequest("setting/docs/bucket/acl"))
	job := b.mustApply(&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: protocol.GatewayBucket, Prefix: "set"}}}).Version
	b.refuses(protocol.Busy, adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	b.mustApply(&record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: job}}})
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
}

func TestAdoptionCleansInSteps(t *testing.T) {
	b := newBucketTest(t)
	b.unchecked = true
	b.store(oldObjectRequest("bucket/docs"))
	var items []*pb.AdoptItem
	for i := range protocol.MaxAdoptItems + 1 {
		name := fmt.Sprintf("setting/docs/object/%03d/tags", i)
		items = append(items, &pb.AdoptItem{Source: name, SourceVersion: b.store(oldObjectRequest(name))})
	}
	b.unchecked = false
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	b.refuses(protocol.InvalidArgument, adoptCommand("docs", pb.BucketAdoptRequest_COPY, items...))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_COPY, items[:1]...))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_COPY, items[1:]...))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FINISH))
	for _, more := range []bool{true, false} {
		if got := b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_CLEAN)).GetBucket().More; got != more {
			t.Fatalf("more is %v", got)
		}
	}
}

// TestBackupNoticesAPutBesideACleanup: the number of objects stays the same, so only the audit can show the change.
func TestBackupNoticesAPutBesideACleanup(t *testing.T) {
	b := newBucketTest(t)
	b.store(oldObjectRequest("bucket/docs"))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	base, err := state.TakeBaseline(b.table)
	if err != nil {
		t.Fatal(err)
	}
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_CLEAN))
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a"})
	if changed, err := state.HasChanged(b.table, base); !changed || err != nil {
		t.Error(changed, err)
	}
}

func TestOnlyNewClustersCreateRows(t *testing.T) {
	createsRows := func(m *machine) bool {
		ans, err := state.BucketSettings(m.table, &pb.BucketGetRequest{Bucket: "docs"})
		return err == nil && ans.CreatesRows
	}
	if !createsRows(newBucketTest(t).machine) {
		t.Error("a cluster that was founded at level 3 does not")
	}
	m := newMachine(t)
	m.bootstrapAt(2, 0)
	m.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: 3}, IfVersion: state.BootstrapVersion(),
	}}})
	if createsRows(m) {
		t.Error("an upgraded cluster does, although it may have old gateways")
	}
	if m.mustApply(adoptCommand("", pb.BucketAdoptRequest_DEFAULT)); !createsRows(m) {
		t.Error("the step DEFAULT has no effect")
	}
}

func TestOldOwnerStaysInItsBucket(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("private", nil))
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a", UserMetadata: []*pb.Meta{{Key: "s3:owner", Value: "eve"}}})
	job := b.mustApply(copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "private"})).Version
	b.mustApply(copyStepCommand(state.VersionFromPB(job), 10))
	if o, err := b.stat("private", "a"); err != nil || o.Attributes.GetOwner() != "" {
		t.Error(o, err)
	}
}

// TestUndeleteFromBeforeAdoption: the setting that has revoked a label goes with its object, so the label must not
// hold when the object comes back.
func TestUndeleteFromBeforeAdoption(t *testing.T) {
	b := newBucketTest(t)
	b.setTrash("docs", 1000)
	for _, name := range []string{"before", "after"} {
		b.store(&pb.CommitRequest{Bucket: "docs", Name: name, Labels: &pb.Labels{Data: []byte(publicLabels)}})
	}
	b.mustApply(removeObjectCommand("docs", "before"))
	b.mustApply(adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	b.mustApply(removeObjectCommand("docs", "after"))
	for name, want := range map[string]modelAttributes{"before": {}, "after": {tags: "k=label", public: true}} {
		b.mustApply(restoreObjectCommand("docs", name))
		if o, err := b.stat("docs", name); err != nil || attributesFromPB(o.Attributes) != want {
			t.Errorf("deleted %s the adoption: %v, %v", name, o, err)
		}
	}
}
