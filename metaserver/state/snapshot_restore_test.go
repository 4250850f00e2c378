package state_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func copyPastCommand(q *pb.CopyPastRequest) *record.Command {
	return &record.Command{Body: &record.Command_CopyPast{CopyPast: q}}
}

func restoreCommand(bucket, prefix string, at *pb.Version, how *pb.Restore) *record.Command {
	return copyPastCommand(&pb.CopyPastRequest{Bucket: bucket, Prefix: prefix, At: at, ToBucket: bucket, ToPrefix: prefix, Restore: how})
}

// newRestorer returns a copier with the created bucket docs.
func newRestorer(t *testing.T, change *pb.BucketChange) *copier {
	c := newCopierAt(t, 3, 3)
	c.mustApply(createBucketCommand("docs", change))
	return c
}

func (c *copier) keepAs(name string) *pb.Version {
	return c.mustApply(createSnapshotCommand("docs", name, nil)).GetSnapshot().Snapshot.At
}

func (c *copier) wantRefusal(kind protocol.Kind, cmd *record.Command) {
	c.tb.Helper()
	bucketTest{c.machine}.refuses(kind, stamp(cmd))
}

func (c *copier) wantContents(bucket string, want map[string]string) {
	c.tb.Helper()
	if got := c.readContents(bucket); !maps.Equal(got, want) {
		c.tb.Fatalf("%s has\n%v\nand not\n%v", bucket, got, want)
	}
	c.checkNow()
}

// changeAtRandom deletes an object of docs, or writes an inline one, or one of one or two pages. It returns "docs/NAME".
func (c *copier) changeAtRandom(random *rand.Rand, mayDelete bool) string {
	name, text := fmt.Sprintf("%c/%d", 'a'+random.IntN(2), random.IntN(6)), fmt.Sprint(random.IntN(3))
	switch n := random.IntN(5); {
	case n < 2 && mayDelete:
		c.applyOne(stamp(removeObjectCommand("docs", name)))
	case n < 3:
		c.mustApply(sizedCommit("docs", name, 1+random.IntN(3)))
	default:
		c.commitPages(&pb.CommitRequest{Bucket: "docs", Name: name}, []*pb.Blocks{blocksOf(name, text), blocksOf(text, "last")}[:n-2], 1, 2)
	}
	return "docs/" + name
}

// TestRestoreEqualsTheSnapshot: a restore in small steps gives its prefix the objects of the snapshot, and spares
// later writes and all other names. Its undo snapshot leads back.
func TestRestoreEqualsTheSnapshot(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range uint64(tier.Pick(12, 100, 1000)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			c := newCopierAt(t, []uint32{3, state.FeatureLevel}[random.IntN(2)], 3)
			c.mustApply(createBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning(seed % 3)}))
			c.putBucket("docs", 0, seed%2*1000)
			change := func() map[string]string {
				for range 40 {
					c.changeAtRandom(random, true)
				}
				return c.readContents("docs")
			}
			past, at := change(), c.keepAs("past")
			before := change()

			prefix, how := []string{"", "a/"}[random.IntN(2)], &pb.Restore{KeepsNew: random.IntN(3) == 0, Undo: "undo"}
			want, isRestored := maps.Clone(before), func(name string) bool { return strings.HasPrefix(name, "docs/"+prefix) }
			maps.DeleteFunc(want, func(name, _ string) bool { return isRestored(name) && !how.KeepsNew })
			for name, content := range past {
				if isRestored(name) {
					want[name] = content
				}
			}
			job := resultVersion(c.mustApply(restoreCommand("docs", prefix, at, how)))
			c.wantRefusal(protocol.PreconditionFailed, deleteSnapshotCommand("docs", "past"))
			for range 3 {
				name := c.changeAtRandom(random, false)
				want[name] = c.readContent("docs", strings.TrimPrefix(name, "docs/"))
				c.mustApply(copyStepCommand(job, 2))
				c.checkNow()
			}
			c.finishJob(job, 2)
			c.mustApply(deleteSnapshotCommand("docs", "past"))
			c.wantContents("docs", want)

			undo, err := state.FindSnapshot(c.table, "docs", "undo")
			c.requireNoError(err)
			c.finishJob(resultVersion(c.mustApply(restoreCommand("docs", "", undo.At, &pb.Restore{}))), 3)
			c.wantContents("docs", before)
			again := c.finishJob(resultVersion(c.mustApply(restoreCommand("docs", "", undo.At, &pb.Restore{}))), 3)
			if again.Objects+again.Copy.Deleted+again.Kept+again.Copy.Failed > 0 || again.Copy.Skipped != uint64(len(before)) {
				t.Errorf("a second restore: %v", again)
			}
		})
	}
}

// TestRestoreRefusals: a refused restore leaves no undo snapshot either.
func TestRestoreRefusals(t *testing.T) {
	c := newRestorer(t, nil)
	first := c.mustApply(sizedCommit("docs", "a/x", 1)).Version
	at, how := c.keepAs("past"), &pb.Restore{Undo: "undo"}
	c.wantRefusal(protocol.BeyondHorizon, restoreCommand("docs", "", first, how))
	c.wantRefusal(protocol.InvalidArgument, restoreCommand("docs", "", nil, how))
	c.wantRefusal(protocol.NotFound, restoreCommand("docs", "b/", at, how))
	c.wantRefusal(protocol.PreconditionFailed, restoreCommand("docs", "", at, &pb.Restore{Undo: "past"}))
	c.wantRefusal(protocol.InvalidArgument, copyPastCommand(&pb.CopyPastRequest{Bucket: "docs", At: at, ToBucket: "other", Restore: how}))

	accident := c.mustApply(&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "docs", Prefix: "a/"}}})
	c.wantRefusal(protocol.PreconditionFailed, restoreCommand("docs", "", at, how))
	c.mustApply(cancelJobCommand(resultVersion(accident)))
	c.mustApply(restoreCommand("docs", "", at, how))
	c.wantRefusal(protocol.PreconditionFailed, restoreCommand("docs", "a/", at, &pb.Restore{}))
}

// TestOnlyARestoreBringsAnACLBack: a point-in-time copy may go below its source, and is private.
func TestOnlyARestoreBringsAnACLBack(t *testing.T) {
	c := newRestorer(t, nil)
	c.mustApply(commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "x", Attributes: &pb.Attributes{Tags: tagsPB("k=v"), Acl: publicACL()}}))
	at := c.keepAs("past")
	c.mustApply(removeObjectCommand("docs", "x"))
	c.finishJob(resultVersion(c.mustApply(copyPastCommand(&pb.CopyPastRequest{Bucket: "docs", At: at, ToBucket: "docs", ToPrefix: "y/"}))), 1)
	c.finishJob(resultVersion(c.mustApply(restoreCommand("docs", "", at, &pb.Restore{KeepsNew: true}))), 1)
	for name, isPublic := range map[string]bool{"x": true, "y/x": false} {
		o, err := bucketTest{c.machine}.stat("docs", name)
		if err != nil || len(o.Attributes.GetTags().GetTags()) != 1 || (o.Attributes.GetAcl() != nil) != isPublic {
			t.Errorf("%s is %v: %v", name, o, err)
		}
	}
}

// TestRestoreRemovesTagsThatTheSnapshotLacks: equal content is no reason to skip an object.
func TestRestoreRemovesTagsThatTheSnapshotLacks(t *testing.T) {
	c := newCopierAt(t, state.FeatureLevel, 3)
	c.mustApply(createBucketCommand("docs", nil))
	c.mustApply(sizedCommit("docs", "x", 1))
	at := c.keepAs("past")
	tagged := sizedRequest("docs", "x", 1)
	tagged.Attributes = &pb.Attributes{Tags: tagsPB("k=v")}
	c.mustApply(commitCommand(tagged))
	c.finishJob(resultVersion(c.mustApply(restoreCommand("docs", "", at, &pb.Restore{}))), 1)
	o, err := bucketTest{c.machine}.stat("docs", "x")
	if err != nil || len(o.Attributes.GetTags().GetTags()) > 0 {
		t.Errorf("x is %v: %v", o, err)
	}
}
