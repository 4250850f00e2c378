package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func atSecond(second int64, c *record.Command) *record.Command {
	c.NowUnixMs = second * 1000
	return c
}

func purgeCommand(bucket, name, id string) *record.Command {
	return &record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: &pb.DeleteRequest{
		Bucket: bucket, Items: []*pb.DeleteItem{{Name: name, VersionId: id}},
	}}}
}

func restoreSecondCommand(bucket string, t pointintime.Time) *record.Command {
	return &record.Command{Body: &record.Command_CopyPast{CopyPast: &pb.CopyPastRequest{
		Bucket: bucket, ToBucket: bucket, At: versionPB(t.Version()), Restore: &pb.Restore{},
	}}}
}

func sampleGaps() []*record.Command {
	return []*record.Command{
		atSecond(100, createBucketCommand("gaps", nil)),
		atSecond(110, inlineCommit("gaps", "a", "null")),
		atSecond(120, updateBucketCommand("gaps", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED})),
		atSecond(130, inlineCommit("gaps", "a", "second")),
		atSecond(125, inlineCommit("gaps", "a", "late")),
		atSecond(140, purgeCommand("gaps", "a", protocol.NullVersionID)),
		atSecond(150, restoreSecondCommand("gaps", pointintime.Time{Second: 125})),
		atSecond(150, restoreSecondCommand("gaps", pointintime.Time{Second: 135})),
		atSecond(160, &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 80, HasRun: true}}}),
	}
}

func sampleRowsOfGaps() []sample {
	return []sample{
		{"Object with the time from which it counts", &record.Object{DatedUnixMs: 1}},
		{"Past with the start of gaps", &record.Past{GapsSinceUnixMs: 1}},
		{"Past with lost times", &record.Past{
			ChangedUnixMs: 1, RequestedUnixMs: 2, Lost: []*record.VersionGap{{Cause: record.VersionGap_RECOVERED, First: 3, Last: 4}},
			LostIfRefuted: []*record.VersionGap{{Cause: record.VersionGap_RECOVERED, First: 5, Last: 6}},
		}},
		{"Timeline with gaps", &record.Timeline{Versions: &record.VersionsPast{
			FirstSecond: 1, LatestSecond: 2, Imported: true, Gaps: []*record.VersionGap{{Cause: record.VersionGap_CLOCK, First: 3, Last: 4}},
		}}},
	}
}

// newVersionedDocs returns a machine whose bucket docs has had versioning since second 100.
func newVersionedDocs(t *testing.T, level uint32) (*machine, *trafficTable) {
	traffic := &trafficTable{Table: table.NewMemory()}
	m := newMachineOn(t, traffic)
	m.unchecked = true
	m.bootstrapAt(level, 1)
	m.mustApply(atSecond(100, createBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED})))
	return m, traffic
}

func TestTimeOfNameWithManyVersionsReadsFewRows(t *testing.T) {
	const versions = 3000
	m, traffic := newVersionedDocs(t, pointintime.Level)
	for i := range int64(versions) {
		m.mustApply(atSecond(101+i, inlineCommit("docs", "a", fmt.Sprint(i))))
	}
	for i := int64(-1); i < versions; i += 7 {
		traffic.scanned = 0
		page, err := state.ListObjects(traffic, &pb.ListRequest{Bucket: "docs", At: versionPB(pointintime.Time{Second: 102 + i}.Version())})
		isRight := i < 0 && len(page.GetObjects()) == 0 || len(page.GetObjects()) == 1 && page.Objects[0].ModifiedUnixMs == (101+i)*1000
		if err != nil || !isRight || traffic.scanned > 50 {
			t.Fatalf("version %d: %v, %v, after %d rows", i, page, err, traffic.scanned)
		}
	}
}

func TestManyGapsAreMergedAndNoneIsLost(t *testing.T) {
	m, _ := newVersionedDocs(t, pointintime.Level)
	const purges = 100
	for i := range int64(purges) {
		id := m.mustApply(atSecond(200+10*i, inlineCommit("docs", "a", "x"))).GetCommit().GetVersionId()
		m.mustApply(atSecond(201+10*i, purgeCommand("docs", "a", id)))
	}
	refused := 0
	for second := int64(101); second < 300+10*purges; second++ {
		_, err := state.PastVersion(m.table, &pb.PastVersionRequest{Bucket: "docs", UnixMs: second * 1000})
		isInside := second > 200 && second < 200+10*purges
		if isInside && second%10 == 1 && err == nil || !isInside && err != nil {
			t.Fatalf("second %d: %v", second, err)
		}
		if err != nil {
			refused++
		}
	}
	if want := purges + 9*(purges-16); refused != want {
		t.Errorf("%d seconds are refused, not %d", refused, want)
	}
}

func TestTimeBeforeFinalizationCanBeReadOnRequest(t *testing.T) {
	m, _ := newVersionedDocs(t, pointintime.Level-1)
	m.mustApply(atSecond(110, inlineCommit("docs", "a", "good")))
	m.mustApply(atSecond(120, inlineCommit("docs", "a", "encrypted")))
	q := &pb.PastVersionRequest{Bucket: "docs", UnixMs: 115_000}
	if _, err := state.PastVersion(m.table, q); err == nil || !strings.Contains(err.Error(), "upgrade finalize") {
		t.Errorf("got %v", err)
	}
	q.AcceptsIncomplete = true
	left, _ := state.PastVersion(m.table, q)
	if got, err := state.LookupObject(m.table, &pb.LookupRequest{Bucket: "docs", Name: "a", At: left.GetAt()}); string(got.GetInline()) != "good" {
		t.Errorf("got %v, %v", got, err)
	}
	// A replica of the previous release refuses this command, so this one must too.
	if r := m.applyOne(restoreSecondCommand("docs", pointintime.Time{Second: 115, AcceptsIncomplete: true})); protocol.Kind(r.Kind) != protocol.BeyondHorizon {
		t.Errorf("got %v", r)
	}
}

func TestJobRefusesTimeInFuture(t *testing.T) {
	m, _ := newVersionedDocs(t, pointintime.Level)
	m.mustApply(atSecond(110, inlineCommit("docs", "a", "x")))
	for _, at := range []pointintime.Time{{Second: 121}, {Second: 121, AcceptsIncomplete: true}} {
		if r := m.applyOne(atSecond(120, restoreSecondCommand("docs", at))); protocol.Kind(r.Kind) != protocol.InvalidArgument {
			t.Errorf("%s: got %v", at, r)
		}
	}
	m.mustApply(atSecond(120, restoreSecondCommand("docs", pointintime.Time{Second: 120})))
}
