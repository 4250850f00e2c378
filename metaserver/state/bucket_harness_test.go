package state_test

import (
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func createBucketCommand(bucket string, c *pb.BucketChange) *record.Command {
	return &record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{Bucket: bucket, Change: c}}}
}

func updateBucketCommand(bucket string, c *pb.BucketChange) *record.Command {
	return &record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: bucket, Change: c}}}
}

func deleteBucketCommand(bucket string) *record.Command {
	return &record.Command{Body: &record.Command_DeleteBucket{DeleteBucket: &pb.BucketDeleteRequest{Bucket: bucket}}}
}

func adoptCommand(bucket string, step pb.BucketAdoptRequest_Step, items ...*pb.AdoptItem) *record.Command {
	return &record.Command{Body: &record.Command_AdoptBucket{AdoptBucket: &pb.BucketAdoptRequest{Bucket: bucket, Step: step, Items: items}}}
}

func setAttributesCommand(bucket, name string, c *pb.AttributeChange) *record.Command {
	return &record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{Bucket: bucket, Name: name, Change: c}}}
}

func importCommand(q *pb.ImportRequest) *record.Command {
	return &record.Command{Body: &record.Command_Import{Import: q}}
}

// tagsPB returns tags from texts of the form KEY=VALUE.
func tagsPB(pairs ...string) *pb.Tags {
	tags := &pb.Tags{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		tags.Tags = append(tags.Tags, &pb.Meta{Key: key, Value: value})
	}
	return tags
}

func publicACL() *pb.ACL {
	return &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}}
}

// bucketInfo returns a bucket with its settings of the given kinds.
func (m *machine) bucketInfo(bucket string, kinds ...pb.SettingKind) *pb.BucketInfo {
	m.tb.Helper()
	ans, err := state.BucketSettings(m.table, &pb.BucketGetRequest{Bucket: bucket, Settings: kinds})
	if err != nil {
		m.tb.Fatal(err)
	}
	return ans.Bucket
}
