package api

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A Deny of tags or ACLs holds for the object that an undelete brings back, also if that reaches the trash after the decision.
func TestUndeleteObeysDeny(t *testing.T) {
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	public := &pb.Attributes{Acl: &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}}}
	tagged := &pb.Attributes{Tags: &pb.Tags{Tags: []*pb.Meta{{Key: "class", Value: "open"}}}}
	for deny, denied := range map[string]*pb.Attributes{
		`"s3:PutObjectAcl"`:     public,
		`"s3:PutObjectTagging"`: tagged,
		`"s3:PutObject", "Condition": {"StringEquals": {"s3:x-amz-acl": "public-read"}}`:       public,
		`"s3:PutObject", "Condition": {"StringEquals": {"s3:RequestObjectTag/class": "open"}}`: tagged,
	} {
		t.Run(deny, func(t *testing.T) {
			l, _ := startDocs(t, state.Open)
			policy := `{"Statement": {"Effect": "Deny", "Principal": "*", "Resource": "arn:aws:s3:::bin/*", "Action": ` + deny + `}}`
			l.mustApply(t, &record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{
				Bucket: "bin", Change: &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(policy)}}},
			}}})
			row, err := state.BucketRow(l.table, "bin")
			if err != nil {
				t.Fatal(err)
			}
			l.mustApply(t, &record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "bin", TrashKeepMs: 3_600_000, IfVersion: row.GetVersion()}}})
			put := func(at *pb.Attributes) *pb.Version {
				return l.mustApply(t, &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "bin", Name: "a", Attributes: at}}}).GetVersion()
			}
			remove := &record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "bin", Items: []*pb.DeleteItem{{Name: "a"}}}}}
			addr := serveLog(t, l)
			expect := func(version *pb.Version, want protocol.Kind) {
				t.Helper()
				err := c.Call(t.Context(), addr, protocol.PathUndelete, &pb.UndeleteRequest{Bucket: "bin", Name: "a", Version: version}, &pb.UndeleteAnswer{})
				if protocol.KindOf(err) != want {
					t.Errorf("%v; want %s", err, want)
				}
			}
			plain := put(nil)
			l.mustApply(t, remove)
			put(denied)
			l.overtakeNext(remove)
			expect(nil, protocol.Busy)
			expect(nil, protocol.Unauthorized)
			expect(plain, 0)
		})
	}
}
