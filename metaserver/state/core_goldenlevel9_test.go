package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sampleLevel9 returns every command that is new in feature level 9, or has a new field.
func sampleLevel9() []*record.Command {
	const bucket = "from-minio"
	step := func(q *pb.ImportRequest) *record.Command {
		q.Bucket = bucket
		return &record.Command{NowUnixMs: 9000, Body: &record.Command_Import{Import: q}}
	}
	return []*record.Command{
		createBucketCommand(bucket, &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}),
		step(&pb.ImportRequest{Import: &pb.Import{Cursor: &pb.CursorMove{Name: "source"}, SourceUnixMs: 5000}}),
		commitCommand(&pb.CommitRequest{Bucket: bucket, Name: "name", Import: &pb.Import{VersionId: "a", ModifiedUnixMs: 1000, KeepsAge: true}}),
		step(&pb.ImportRequest{Name: "name", Step: pb.ImportRequest_MARKER, Import: &pb.Import{VersionId: "b", ModifiedUnixMs: 2000, KeepsAge: true}}),
	}
}

// sampleRowsLevel9 returns every row with fields that are new in feature level 9. Only these fields are set.
func sampleRowsLevel9() []sample {
	return []sample{
		{"row object that has kept its age", &record.Object{
			Imported: &record.Imported{AgeMs: 1}, Replaced: &record.Replacement{SourceUnixMs: 2, AgeMs: 3},
		}},
		{"row bucket with the clock of a source", &record.Bucket{SourceClock: &record.SourceClock{UnixMs: 1, ElapsedMs: 2}}},
		{"row node with a machine", &record.Node{Machine: "machine"}},
		{"row metaserver with a zone", &record.MetaMember{Zone: "zone"}},
	}
}

// TestGoldenLevel9 is TestGoldenLevel2 for feature level 9.
func TestGoldenLevel9(t *testing.T) {
	commands := samplesAt(9, sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6(), sampleLevel7(), sampleLevel8(), sampleLevel9())
	compareGoldenLevel(t, 9, sampleRowsLevel9(), commands)
}
