package auditlog

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestRowMustMatchAllFilters(t *testing.T) {
	q := &pb.AuditRequest{Bucket: "docs", Prefix: "a/", FromUnixMs: 2, Who: "user/ann"}
	for _, c := range []struct {
		name string
		at   int64
		want bool
	}{{"a/1", 1, false}, {"a/2", 5, true}, {"b/1", 5, false}} {
		row := &pb.AuditRow{Bucket: "docs", AtUnixMs: c.at, Objects: []*pb.AuditObject{{Name: c.name}}, Actor: &pb.Actor{Parent: "user/ann"}}
		if got := Matches(q, row); got != c.want {
			t.Errorf("%s at %d matches: %t", c.name, c.at, got)
		}
	}
}
