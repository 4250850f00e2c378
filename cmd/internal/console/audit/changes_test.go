package audit

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A key deletes an object each hour, and is stolen in between.
func TestLargestBurstBeginsWithTheAttack(t *testing.T) {
	s := sender{Kinds: map[string]uint64{}}
	add := func(from, until time.Duration, omitted uint64) {
		row := &pb.AuditRow{
			Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: "docs", AtUnixMs: from.Milliseconds(), Version: &pb.Version{Generation: 1, Counter: 2},
			Objects: []*pb.AuditObject{{Name: "a"}}, Omitted: &pb.AuditOmitted{Count: omitted},
		}
		s.add(row, report.AuditOf(row), until.Milliseconds())
	}
	add(time.Hour, time.Hour, 0)
	add(2*time.Hour, 2*time.Hour, 0)
	add(150*time.Minute, 170*time.Minute, 99)
	add(171*time.Minute, 172*time.Minute, 499)
	add(4*time.Hour, 4*time.Hour, 0)
	if s.First.Began.Hour() != 1 || s.Largest.Began.Format("15:04") != "02:30" || s.Largest.Objects != 600 || s.Total != 603 {
		t.Errorf("the first burst is %+v, and the largest %+v, of %d changes", s.First, s.Largest, s.Total)
	}
}
