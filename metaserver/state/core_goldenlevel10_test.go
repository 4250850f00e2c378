package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sampleLevel10 returns the commands that are new in feature level 10, and an import with its new field.
func sampleLevel10() []*record.Command {
	const bucket = "imported"
	noncurrent := &pb.Import{VersionId: "a", ModifiedUnixMs: 1000, Noncurrent: true}
	return slices.Concat([]*record.Command{
		createBucketCommand(bucket, &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}),
		commitCommand(&pb.CommitRequest{Bucket: bucket, Name: "name", Import: noncurrent}),
		{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: "app", Grants: grantsPB("read:backups"), Sealed: []byte("sealed")}}},
	}, sampleBindings(), sampleMirror(), sampleUndo())
}

// TestGoldenLevel10 is TestGoldenLevel2 for feature level 10.
func TestGoldenLevel10(t *testing.T) {
	commands := samplesAt(10,
		sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6(), sampleLevel7(), sampleLevel8(), sampleLevel9(), sampleLevel10())
	compareGoldenLevel(t, 10, nil, commands)
}
