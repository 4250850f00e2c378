package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRecoveryRefusesTheTimesThatItLost: clients last change the buckets at second 110, other metadata at 150, and the recovery is at 200.
func TestRecoveryRefusesTheTimesThatItLost(t *testing.T) {
	for _, tc := range []struct {
		name                                        string
		hasRun, isRolledBack, isLossless, isRefuted bool
		firstLost                                   int64
	}{
		{name: "restored", firstLost: 151},
		{name: "rolled back", isRolledBack: true, firstLost: 111},
		{name: "started by an operator", hasRun: true, firstLost: 111},
		{name: "lossless", isLossless: true, firstLost: 201},
		{name: "refuted", isLossless: true, isRefuted: true, firstLost: 151},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m, _ := newVersionedDocs(t, pointintime.Level)
			m.mustApply(atSecond(100, createBucketCommand("bin", nil)))
			m.mustApply(atSecond(100, &record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
				Bucket: "bin", TrashKeepMs: 3_600_000, IfVersion: m.bucketInfo("bin").GetVersion(),
			}}}))
			m.mustApply(atSecond(110, inlineCommit("docs", "a", "kept")))
			m.mustApply(atSecond(110, inlineCommit("bin", "a", "kept")))
			ofLeader := atSecond(140, inlineCommit("docs", "b", "by a job"))
			ofLeader.Request = state.Leader
			m.mustApply(ofLeader)
			m.mustApply(atSecond(150, createBucketCommand("other", nil)))
			m.mustApply(atSecond(0, createBucketCommand("undated", nil)))

			newer := registerCommand(1, 2)
			newer.GetRegister().HighestSeen = versionPB(protocol.Version{Generation: 1, Counter: m.Version().Counter + 1})
			if tc.isRolledBack {
				m.applyOne(atSecond(190, newer))
			}
			m.mustApply(atSecond(200, &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{
				Generation: 9, Lossless: tc.isLossless, HasRun: tc.hasRun,
			}}}))
			if tc.isRefuted {
				m.mustApply(atSecond(210, newer))
			}
			for _, bucket := range []string{"docs", "bin"} {
				m.mustApply(atSecond(220, inlineCommit(bucket, "a", "later")))
				for second := int64(111); second <= 220; second++ {
					checkRecoveredSecond(t, m, bucket, second, tc.firstLost <= second && second <= 200)
				}
			}
		})
	}
}

func checkRecoveredSecond(t *testing.T, m *machine, bucket string, second int64, isLost bool) {
	t.Helper()
	q := &pb.PastVersionRequest{Bucket: bucket, UnixMs: second * 1000}
	_, err := state.PastVersion(m.table, q)
	isRefused := protocol.KindOf(err) == protocol.BeyondHorizon && strings.Contains(err.Error(), "was recovered")
	q.AcceptsIncomplete = true
	left, _ := state.PastVersion(m.table, q)
	if isRefused != isLost || (left.GetIncomplete() != "") != isLost {
		t.Fatalf("%s at %d: %v; what is left is %v", bucket, second, err, left)
	}
	if got, err := state.LookupObject(m.table, &pb.LookupRequest{Bucket: bucket, Name: "a", At: left.GetAt()}); string(got.GetInline()) != "kept" {
		t.Fatalf("%s at %d has %v, %v", bucket, second, got, err)
	}
}
