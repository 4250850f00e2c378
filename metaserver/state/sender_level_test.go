package state_test

import (
	"encoding/hex"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestNoSendersBelowLevel10 makes each kind of change that records a sender from feature level 10 on. The digest covers
// every byte that was stored, and is the one that release 0.9 computes.
func TestNoSendersBelowLevel10(t *testing.T) {
	const digestOfRelease = "b6523d828a882aafa17483b2e2649669ffdbd5f1c04bceab5072fb94675ecabb"
	m, now := newMachine(t), int64(1_700_000_000_000)
	m.bootstrapAt(9, 3)
	send := func(c *record.Command) *record.Result {
		now += 700
		c.NowUnixMs, c.ForKey = now, keyID("laptop")
		return m.mustApply(c)
	}
	undelete := func(keepsID bool) {
		send(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{
			Bucket: "docs", Name: "a", KeepId: keepsID, Precondition: &pb.Precondition{},
		}}})
	}
	send(putBucketCommand("docs", 1<<30))
	send(createBucketCommand("docs", &pb.BucketChange{}))
	send(sizedCommit("docs", "a", 1))
	send(sizedCommit("docs", "a", 2))
	send(updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	send(setAttributesCommand("docs", "a", &pb.AttributeChange{Tags: &pb.Tags{Tags: []*pb.Meta{{Key: "k", Value: "v"}}}}))
	at := send(createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
	send(purgeCommand("docs", "a", send(sizedCommit("docs", "a", 3)).GetCommit().VersionId))
	undelete(true)
	send(purgeCommand("docs", "a", send(deleteCommand("docs", "a")).GetDelete().Versions[0].VersionId))
	undelete(false)
	imported := sizedCommit("docs", "b", 4)
	imported.GetCommit().Import = &pb.Import{VersionId: "source", ModifiedUnixMs: 1000}
	send(imported)
	job := send(restoreCommand("docs", "", at, &pb.Restore{})).Version
	if step := send(copyStepCommand(state.VersionFromPB(job), 10)).GetPrefixStep(); !step.Done || step.Ended != 1 {
		t.Fatalf("the restore's step gives %v", step)
	}
	if got := hex.EncodeToString(digestOf(t, m.table)); got != digestOfRelease {
		t.Fatalf("the digest is %s", got)
	}
}
