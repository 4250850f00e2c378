package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commitUploadCommand returns a command that commits the upload of machineWithAllRows to a
// bucket.
func commitUploadCommand(bucket string) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: bucket, Name: "taken", Upload: idOf("upload"), Size: 200})
}

// clearUploadBucket removes the bucket from the row of that upload, as in rows from before
// buckets were stored there.
func clearUploadBucket(t *testing.T, m *machine) {
	t.Helper()
	damaged{t, m.table.(*table.Memory)}.changeUpload(func(u *record.Upload) { u.Bucket = "" })
}

// TestUploadOfAnotherBucket: the error names both buckets and says what to do.
func TestUploadOfAnotherBucket(t *testing.T) {
	m := machineWithAllRows(t)
	r := m.applyOne(commitUploadCommand("other"))
	if protocol.Kind(r.Kind) != protocol.InvalidArgument || !strings.Contains(r.Detail, `made for bucket "limits"`) || !strings.Contains(r.Detail, `not for "other"`) {
		t.Fatalf("%s: %s", protocol.Kind(r.Kind), r.Detail)
	}
	m.mustApply(commitUploadCommand("limits"))
}

// TestUploadOfNoBucket: an upload whose row has no bucket, because it is older, cannot be
// committed. It can be aborted.
func TestUploadOfNoBucket(t *testing.T) {
	m := machineWithAllRows(t)
	clearUploadBucket(t, m)
	if r := m.applyOne(commitUploadCommand("limits")); protocol.Kind(r.Kind) != protocol.InvalidArgument {
		t.Fatalf("%s: %s", protocol.Kind(r.Kind), r.Detail)
	}
	m.mustApply(&record.Command{Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{Upload: idOf("upload")}}})
}

// TestTakenUploadOfNoBucket: an object that was committed from such an upload can still be
// read and deleted.
func TestTakenUploadOfNoBucket(t *testing.T) {
	m := machineWithAllRows(t)
	m.mustApply(commitUploadCommand("limits"))
	clearUploadBucket(t, m)
	got, err := state.LookupObject(m.table, &pb.LookupRequest{Bucket: "limits", Name: "taken"})
	if err != nil || len(got.Blocks.GetPlainSizes()) != 2 {
		t.Fatal(got, err)
	}
	m.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "limits", Items: []*pb.DeleteItem{{Name: "taken"}}}}})
	jobs, err := state.ListUnreferenceJobs(m.table, 10)
	if err != nil || len(jobs) == 0 {
		t.Fatal(jobs, err)
	}
	for _, j := range jobs {
		step := &record.UnreferenceStep{Job: versionPB(j.Job), Cursor: j.Cursor, Count: 10}
		m.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}})
	}
	if jobs, err = state.ListUnreferenceJobs(m.table, 10); err != nil || len(jobs) > 0 {
		t.Fatal(jobs, err)
	}
}
