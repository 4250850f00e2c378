package report

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestSavingsLeaveOutBackups(t *testing.T) {
	status := &pb.ClusterStatus{
		Counters:         &pb.Counters{LogicalBytes: 1010, InlineBytes: 10, LivePlainBytes: 600 + 5000, LiveStoredBytes: 500 + 3000},
		BackupPlainBytes: 5000, BackupStoredBytes: 3000,
	}
	want := Savings{LogicalBytes: 1010, DeduplicatedBytes: 400, CompressedBytes: 100, StoredBytes: 510}
	if got := savingsOf(status); got != want {
		t.Errorf("%+v, not %+v", got, want)
	}
}
