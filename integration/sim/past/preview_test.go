//go:build scenarios || mutants

package past

import (
	"maps"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// putParts stores an object without a digest, with one page for each part.
func (w *world) putParts(name string, parts ...string) {
	session, upload := seeded.IDOf(w.newName("session")), seeded.IDOf(w.newName("upload"))
	opened, sequence := w.apply(&record.Command{Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: session}}}).Version, uint64(0)
	call := func() *pb.Call {
		sequence++
		return &pb.Call{Session: session, Opened: opened, Sequence: sequence, LowestUnacked: sequence}
	}
	mustApply := func(c *record.Command) {
		if r := w.apply(c); r.Kind != 0 {
			w.Fail("put", "%v: %s", c, r.Detail)
		}
	}
	mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: call(), Upload: upload, Bucket: buckets[0]}}})
	for i, part := range parts {
		hash, present := protocol.HashOf([]byte(part)), w.m.Version()
		w.numbers++
		mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Call: call(), Upload: upload, Page: uint32(i), Blocks: &pb.Blocks{Hashes: hash[:], PlainSizes: []uint32{1}, StoredSizes: []uint32{1}},
			Claims: []*pb.Claim{{Node: 1, Incarnation: 1, Ack: uint64(w.numbers), Generation: present.Generation, Counter: present.Counter}},
		}}})
	}
	mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Call: call(), Bucket: buckets[0], Name: name, Upload: upload, Size: uint64(len(parts)),
	}}})
}

// The random runs have no objects of many pages.
func TestPreviewComparesPartsAndTags(t *testing.T) {
	w := newWorld(1, state.Open)
	w.setTrash(buckets[0], true)
	w.upgrade()
	for _, name := range []string{"a", "a/1", "b"} {
		w.putParts(name, "1", "2", "3", "4", "5")
	}
	q := &pb.CopyPastRequest{Bucket: buckets[0], At: state.VersionToPB(w.m.Version()), ToBucket: buckets[0], Restore: &pb.Restore{}}
	w.putParts("a", "1", "2", "3", "4", "5")
	w.putParts("a/1", "1", "2", "3", "4", "x")
	w.putParts("b", "1", "2", "3", "4", "5")
	w.apply(&record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{
		Bucket: buckets[0], Name: "b", Change: &pb.AttributeChange{ReplaceTags: true, Tags: &pb.Tags{Tags: []*pb.Meta{{Key: "k", Value: "v"}}}},
	}}})
	w.checkPreview(q)
	_, changes, err := w.preview(q)
	if want := map[string]pb.RestoreStep_Action{"a/1": pb.RestoreStep_RESTORE, "b": pb.RestoreStep_RESTORE}; err != nil || !maps.Equal(changes, want) {
		t.Errorf("the preview has %v, %v", changes, err)
	}
	if w.Failure != "" || w.Counts["preview compared"] == 0 || w.Counts["preview paused in an object"] == 0 {
		t.Error(w.Failure, w.Counts)
	}
}

func TestPreviewCountsLocksAndGrants(t *testing.T) {
	w, bucket := newWorld(1, state.Open), buckets[0]
	w.level = pointintime.Level
	w.upgrade()
	mustApply := func(c *record.Command) {
		t.Helper()
		if r := w.apply(c); r.Kind != 0 {
			t.Fatalf("%v: %s %s", c, r.Detail, w.Failure)
		}
	}
	mustApply(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{
		Bucket: bucket, Change: &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED, ObjectLock: true},
	}}})
	w.setTrash(bucket, true)
	w.putParts("a", "1")
	mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: bucket, Name: "a", Change: &pb.LockChange{
		LegalHold: new(true), Retention: &pb.Retention{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, RetainUntilUnixMs: w.now + 1e9, AskedUnixMs: w.now},
	}}}})
	mustApply(&record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{
		Bucket: bucket, Name: "a", Change: &pb.AttributeChange{ReplaceAcl: true, Acl: &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: "READ"}}}},
	}}})
	q := &pb.CopyPastRequest{Bucket: bucket, At: state.VersionToPB(w.m.Version()), ToBucket: bucket, Restore: &pb.Restore{}}
	w.putParts("a", "2")
	expect := func(leftOut [5]uint64) {
		t.Helper()
		compared := w.Counts["preview compared"]
		w.checkPreview(q)
		if sum, _, err := w.preview(q); err != nil || sum.leftOut != leftOut || w.Counts["preview compared"] == compared || w.Failure != "" {
			t.Errorf("the preview has %+v, %v; %s", sum, err, w.Failure)
		}
	}
	expect([5]uint64{0, 0, 0, 1, 1})
	block, err := (&pb.PublicAccessBlock{BlockPublicAcls: true}).MarshalVT()
	w.Require(err)
	mustApply(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{
		Bucket: bucket, Change: &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, Value: block}}},
	}}})
	expect([5]uint64{0, 1, 0, 1, 1})

	q.At = state.VersionToPB(pointintime.At(w.now + 1e7).Version())
	w.checkPreview(q)
	if _, _, err := w.preview(q); protocol.KindOf(err) != protocol.InvalidArgument || w.Failure != "" {
		t.Errorf("the preview of a future time: %v; %s", err, w.Failure)
	}
}
