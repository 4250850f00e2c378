package auditlog

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOlderMetaserver(t *testing.T) {
	row := func(name string, at int64) *pb.AuditRow {
		return &pb.AuditRow{Bucket: "docs", AtUnixMs: at, Objects: []*pb.AuditObject{{Name: name}}, Actor: &pb.Actor{Parent: "user/ann"}}
	}
	resp := &pb.AuditAnswer{Rows: []*pb.AuditRow{row("a/1", 1), row("a/2", 5), row("b/1", 5)}}
	err := FinishFiltering(&pb.AuditRequest{Bucket: "docs", Prefix: "a/", FromUnixMs: 2, Who: "user/ann"}, resp)
	if err != nil || len(resp.Rows) != 1 || resp.Rows[0].Objects[0].Name != "a/2" {
		t.Errorf("the rows are %v: %v", resp.Rows, err)
	}
	if err := FinishFiltering(&pb.AuditRequest{Who: "laptop"}, resp); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a search for the name of a key: %v", err)
	}
}
