package api

import (
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A Deny for one noncurrent version holds however a request names that version, and spares the others.
func TestDenyHoldsUnderEveryNameOfAVersion(t *testing.T) {
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	for by, deny := range map[string]func(id string) *record.Command{
		"id": func(id string) *record.Command {
			return denyInDocs(`, "Condition": {"StringEquals": {"s3:VersionId": "` + id + `"}}`)
		},
		"later tag": func(id string) *record.Command {
			secret := &pb.AttributeChange{Tags: &pb.Tags{Tags: []*pb.Meta{{Key: "class", Value: "secret"}}}}
			return &record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{Bucket: "docs", Name: "a", VersionId: id, Change: secret}}}
		},
	} {
		t.Run(by, func(t *testing.T) {
			l, old := startDocs(t, state.Open)
			l.mustApply(t, &record.Command{Body: &record.Command_CreateSnapshot{CreateSnapshot: &pb.SnapshotCreateRequest{Bucket: "docs", Name: "old", At: old}}})
			current := l.mustApply(t, &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "docs", Name: "a"}}}).GetVersion()
			l.mustApply(t, &record.Command{Body: &record.Command_CreateSnapshot{CreateSnapshot: &pb.SnapshotCreateRequest{Bucket: "docs", Name: "current", At: current}}})
			l.mustApply(t, deny(protocol.VersionIDOf(pbversion.From(old))))
			addr := serveLog(t, l)
			for _, v := range []*pb.Version{old, current} {
				id, place := protocol.VersionIDOf(pbversion.From(v)), protocol.PositionOf(pbversion.From(v))
				for _, q := range []struct {
					name, path      string
					message, answer rpc.Message
				}{
					{"a read by id", protocol.PathLookup, &pb.LookupRequest{Bucket: "docs", Name: "a", VersionId: id}, &pb.LookupAnswer{}},
					{"a read by place", protocol.PathLookup, &pb.LookupRequest{Bucket: "docs", Name: "a", VersionId: place}, &pb.LookupAnswer{}},
					{"a read of the past", protocol.PathLookup, &pb.LookupRequest{Bucket: "docs", Name: "a", At: v}, &pb.LookupAnswer{}},
					{"a delete by place", protocol.PathVersionDelete, &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{{Name: "a", VersionId: place}}}, &pb.DeleteAnswer{}},
				} {
					err := c.Call(t.Context(), addr, q.path, q.message, q.answer)
					if v == old && protocol.KindOf(err) != protocol.Unauthorized || v == current && err != nil {
						t.Errorf("%s of version %s: %v", q.name, id, err)
					}
				}
			}
		})
	}
}
