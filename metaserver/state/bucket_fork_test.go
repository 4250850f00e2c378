package state_test

import (
	"cmp"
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

func forkCommand(source, fork string, at *pb.Version) *record.Command {
	return &record.Command{Body: &record.Command_ForkBucket{ForkBucket: &pb.BucketForkRequest{Bucket: source, ToBucket: fork, At: at}}}
}

func sampleForks() []*record.Command {
	owned := forkCommand("forked", "fork-of-eve", sampleVersion())
	owned.GetForkBucket().Owner = "eve"
	return []*record.Command{sizedCommit("forked", "a", 1), forkCommand("forked", "fork", nil), sizedCommit("fork", "b", 1), owned}
}

func sampleRowsOfForks() []sample {
	return []sample{
		{"row bucket that is a fork", &record.Bucket{UnfinishedFork: &pb.UnfinishedFork{Source: "docs", Job: sampleVersion(), Failed: true}, RedundancyInherited: true}},
		{"row job of a fork", &record.PrefixJob{Copy: &pb.PrefixCopy{Fork: &pb.ForkJob{OfPast: true, Total: 7}}}},
		{"row cluster with forks", &record.Cluster{UnfinishedForks: 7}},
	}
}

// newForker returns a copier with the created bucket docs.
func newForker(t *testing.T, change *pb.BucketChange) *copier {
	c := newCopierAt(t, 4, 3)
	c.mustApply(createBucketCommand("docs", change))
	return c
}

func (c *copier) beginFork(source, fork string, at *pb.Version) protocol.Version {
	c.tb.Helper()
	job := resultVersion(c.mustApply(forkCommand(source, fork, at)))
	c.checkNow()
	return job
}

func (c *copier) rowOfBucket(bucket string) *record.Bucket {
	row, err := state.BucketRow(c.table, bucket)
	c.requireNoError(err)
	return row
}

func (c *copier) wantSnapshots(bucket string, want int) {
	c.tb.Helper()
	if all, err := state.Snapshots(c.table, bucket); err != nil || len(all) != want {
		c.tb.Fatalf("%s has the snapshots %v, and not %d: %v", bucket, all, want, err)
	}
}

// collectGarbage ends all spans and references that nothing keeps.
func (c *copier) collectGarbage() {
	for range 100 {
		due, err := state.DueSpans(c.table, 0)
		c.requireNoError(err)
		if due == nil {
			break
		}
		c.mustApply(&record.Command{Body: &record.Command_TrimPast{TrimPast: due}})
	}
	jobs, err := state.ListUnreferenceJobs(c.table, 1000)
	c.requireNoError(err)
	for _, j := range jobs {
		step := &record.UnreferenceStep{Job: versionPB(j.Job), Cursor: j.Cursor, Count: protocol.MaxUnreferenceStep}
		c.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}})
	}
	c.checkNow()
}

// describeObjects returns the content, the date and the ETag of each name.
func (c *copier) describeObjects(bucket string) map[string]string {
	all := map[string]string{}
	for path := range c.readContents(bucket) {
		q := &pb.LookupRequest{Bucket: bucket, Name: strings.TrimPrefix(path, bucket+"/")}
		for more := true; more; {
			found, err := state.LookupObject(c.table, q)
			c.requireNoError(err)
			o, stored := found.Object, ""
			for _, m := range o.UserMetadata {
				stored = m.Value
			}
			etag := protocol.ETag(stored, protocol.Hash{}, state.VersionFromPB(cmp.Or(o.First, o.Version)))
			all[q.Name] += fmt.Sprintf("%d %s %x %x;", o.ModifiedUnixMs, etag, found.Inline, found.Blocks.GetHashes())
			q.Offset, more = q.Offset+100*uint64(len(found.Blocks.GetPlainSizes())), found.More
		}
	}
	return all
}

// TestForkIsOneMoment: a fork in small steps has the objects of its moment, whatever happens to the source and its snapshot.
func TestForkIsOneMoment(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range uint64(tier.Pick(12, 100, 1000)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			c := newCopierAt(t, []uint32{4, state.FeatureLevel}[random.IntN(2)], 3)
			c.mustApply(createBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning(seed % 3)}))
			c.putBucket("docs", 0, seed/6%2*1000)
			change := func(times int) {
				for range times {
					c.changeAtRandom(random, true)
				}
			}
			change(40)
			want := c.describeObjects("docs")
			var at *pb.Version
			if seed%2 == 0 {
				at = c.keepAs("past")
				change(10)
			}
			job := c.beginFork("docs", "fork", at)
			c.wantRefusal(protocol.PreconditionFailed, deleteSnapshotCommand("docs", protocol.PrefixJobID(protocol.JobFork, job)))
			if at != nil {
				c.mustApply(deleteSnapshotCommand("docs", "past"))
			}
			for c.jobInfo(job).State == "running" {
				if mark := c.rowOfBucket("fork").UnfinishedFork; mark == nil || mark.Failed {
					t.Fatalf("the running fork has the mark %v", mark)
				}
				change(5)
				c.collectGarbage()
				c.mustApply(copyStepCommand(job, 2))
			}
			c.wantSnapshots("docs", 0)
			c.collectGarbage()
			if got := c.describeObjects("fork"); !maps.Equal(got, want) || c.rowOfBucket("fork").UnfinishedFork != nil {
				t.Fatalf("the fork has\n%v\nand not\n%v", got, want)
			}
			source := c.readContents("docs")
			c.mustApply(sizedCommit("fork", "a/0", 7))
			c.mustApply(removeObjectCommand("fork", "a/0"))
			c.wantContents("docs", source)
		})
	}
}

func TestForkKeepsDatesTagsAndETags(t *testing.T) {
	c := newForker(t, &pb.BucketChange{BlockSize: new(uint32(protocol.MinBucketBlockSize)), CutByContent: new(true), Versioning: pb.Versioning_VERSIONING_ENABLED})
	put := commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "x", Attributes: &pb.Attributes{Tags: tagsPB("k=v"), Acl: publicACL(), Owner: "eve"}})
	put.NowUnixMs = 12345
	version := resultVersion(c.mustApply(put))
	job := c.finishJob(c.beginFork("docs", "fork", nil), 1)
	o, err := bucketTest{c.machine}.stat("fork", "x")
	c.requireNoError(err)
	etag := protocol.ETag("", protocol.Hash{}, version)
	if o.ModifiedUnixMs != 12345 || len(o.UserMetadata) != 1 || o.UserMetadata[0].Value != etag || len(o.Attributes.GetTags().GetTags()) != 1 || o.Attributes.Acl != nil || o.Attributes.Owner != "" {
		t.Errorf("the fork has %v", o)
	}
	if left := job.Copy.LeftOut; left.GetAcl() != 1 || left.GetOwner() != 1 || job.Copy.Fork.Total != 1 {
		t.Errorf("the job is %v", job)
	}
	if row := c.rowOfBucket("fork"); row.BlockSize != protocol.MinBucketBlockSize || !row.CutByContent || state.HasVersioning(row) || row.UnfinishedFork != nil {
		t.Errorf("the fork's row is %v", row)
	}
}

// TestForkInheritsRedundancy: it does not stay with the name, and gives way to what an operator has set for that.
func TestForkInheritsRedundancy(t *testing.T) {
	c := newForker(t, nil)
	c.putBucket("docs", 1, 0)
	c.putBucket("own", 2, 0)
	for fork, want := range map[string][2]uint32{"fork": {1, 0}, "own": {2, 2}} {
		c.finishJob(c.beginFork("docs", fork, nil), 1)
		during := c.rowOfBucket(fork).Redundancy
		c.mustApply(deleteBucketCommand(fork))
		if got := [2]uint32{during, c.rowOfBucket(fork).Redundancy}; got != want {
			t.Errorf("%s has %v copies before and after its deletion", fork, got)
		}
	}
	c.checkNow()
}

// TestUnfinishedFork: a fork takes no write while it fills. If it ends early, it can only be deleted.
func TestUnfinishedFork(t *testing.T) {
	for name, end := range map[string]func(*copier, protocol.Version){
		"canceled": func(c *copier, job protocol.Version) { c.mustApply(cancelJobCommand(job)) },
		"new rules of the source": func(c *copier, job protocol.Version) {
			c.mustApply(updateBucketCommand("docs", &pb.BucketChange{Owner: new("eve")}))
			c.stepJob(job, 1)
		},
		"quota": func(c *copier, job protocol.Version) {
			c.mustApply(updateBucketCommand("fork", &pb.BucketChange{QuotaObjects: new(uint64(1))}))
			c.finishJob(job, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newForker(t, nil)
			c.mustApply(sizedCommit("docs", "a", 1))
			c.mustApply(sizedCommit("docs", "b", 1))
			job := c.beginFork("docs", "fork", nil)
			c.mustApply(copyStepCommand(job, 1))
			refusesToGrow := func() {
				t.Helper()
				for _, cmd := range []*record.Command{
					sizedCommit("fork", "c", 1), createSnapshotCommand("fork", "early", nil), forkCommand("fork", "second", nil), copyPrefixOf("docs", "", "fork", "", false),
					updateBucketCommand("fork", &pb.BucketChange{SnapshotSchedule: &pb.SnapshotSchedule{EveryMs: hourMs, Last: 1}}),
				} {
					c.wantRefusal(protocol.ReadOnly, cmd)
				}
			}
			refusesToGrow()
			c.wantRefusal(protocol.ReadOnly, removeObjectCommand("fork", "a"))
			c.wantRefusal(protocol.ReadOnly, copyPrefixOf("fork", "", "docs", "back/", true))
			c.wantRefusal(protocol.ReadOnly, updateBucketCommand("fork", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}))

			end(c, job)
			c.checkNow()
			c.wantSnapshots("docs", 0)
			if mark := c.rowOfBucket("fork").UnfinishedFork; !mark.GetFailed() || mark.Source != "docs" {
				t.Fatalf("the mark is %v", mark)
			}
			refusesToGrow()
			c.mustApply(removeObjectCommand("fork", "a"))
			c.mustApply(deleteBucketCommand("fork"))
			c.mustApply(createBucketCommand("fork", nil))
			c.mustApply(sizedCommit("fork", "c", 1))
			c.checkNow()
		})
	}
}

// TestForkRefusals: a refused fork leaves neither a bucket nor a snapshot.
func TestForkRefusals(t *testing.T) {
	newRestorer(t, nil).wantRefusal(protocol.Unsupported, forkCommand("docs", "fork", nil))

	c := newForker(t, nil)
	first := c.mustApply(sizedCommit("docs", "a", 2)).Version
	c.keepAs("past")
	c.mustApply(createBucketCommand("shown", showing("docs", "past")))
	c.mustApply(createBucketCommand("small", &pb.BucketChange{QuotaBytes: new(uint64(1))}))
	c.mustApply(deleteBucketCommand("small"))
	c.mustApply(createBucketCommand("held", &pb.BucketChange{Owner: new("eve")}))
	c.putBucket("held", 0, 1000)
	c.mustApply(sizedCommit("held", "x", 1))
	c.mustApply(removeObjectCommand("held", "x"))
	c.mustApply(deleteBucketCommand("held"))
	c.mustApply(copyPrefixOf("docs", "", "awaited", "", false))

	c.wantRefusal(protocol.NoSuchBucket, forkCommand("none", "fork", nil))
	c.wantRefusal(protocol.BeyondHorizon, forkCommand("docs", "fork", first))
	c.wantRefusal(protocol.QuotaExceeded, forkCommand("docs", "small", nil))
	for _, pair := range [][2]string{{"docs", "docs"}, {"shown", "fork"}, {protocol.GatewayBucket, "fork"}, {"docs", protocol.BackupBucket}} {
		c.wantRefusal(protocol.InvalidArgument, forkCommand(pair[0], pair[1], nil))
	}
	for _, taken := range []string{"shown", "held", "awaited"} {
		c.wantRefusal(protocol.BucketExists, forkCommand("docs", taken, nil))
	}
	c.wantSnapshots("docs", 1)
	c.checkNow()
}

// TestForkOutlivesItsSource: the source is implicit, and cannot be deleted while the job reads it.
func TestForkOutlivesItsSource(t *testing.T) {
	c := newCopierAt(t, 4, 3)
	c.commitPages(&pb.CommitRequest{Bucket: "docs", Name: "x"}, []*pb.Blocks{blocksOf("A", "B"), blocksOf("C")}, 1, 2)
	fork := forkCommand("docs", "fork", nil)
	fork.GetForkBucket().Owner = "eve"
	job := resultVersion(c.mustApply(fork))
	c.mustApply(removeObjectCommand("docs", "x"))
	c.collectGarbage()
	c.wantRefusal(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
	c.wantRefusal(protocol.BucketNotEmpty, deleteBucketCommand("fork"))
	if info := c.finishJob(job, 1); info.Objects != 1 || c.rowOfBucket("fork").Owner != "eve" {
		t.Fatalf("the job is %v", info)
	}
	c.mustApply(deleteBucketCommand("docs"))
	c.collectGarbage()
	c.requireReferences(t, 3)
}

// TestForkSparesItsPublishedSnapshot: a website or a bucket that shows the job's snapshot would lose its objects.
func TestForkSparesItsPublishedSnapshot(t *testing.T) {
	c := newForker(t, nil)
	c.mustApply(sizedCommit("docs", "a", 1))
	first, second := c.beginFork("docs", "first", nil), c.beginFork("docs", "second", nil)
	c.mustApply(createBucketCommand("shown", showing("docs", protocol.PrefixJobID(protocol.JobFork, first))))
	c.mustApply(updateBucketCommand("docs", &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{Snapshot: protocol.PrefixJobID(protocol.JobFork, second)}}))
	c.finishJob(first, 1)
	c.finishJob(second, 1)
	c.wantSnapshots("docs", 2)
	c.checkNow()
}

// TestForkDoesNotEndUnderAnotherJob: a restore that reads the fork's snapshot would stop half way when the fork is done.
func TestForkDoesNotEndUnderAnotherJob(t *testing.T) {
	for _, keeper := range []string{"snapshot", "trash"} {
		c := newForker(t, nil)
		if keeper == "trash" {
			c.putBucket("docs", 0, 1000)
		}
		c.mustApply(sizedCommit("docs", "a", 1))
		want, fork := c.readContents("docs"), c.beginFork("docs", "fork", nil)
		at := c.jobInfo(fork).Copy.At
		second := c.beginFork("docs", "second", at)
		c.mustApply(removeObjectCommand("docs", "a"))
		if keeper == "snapshot" {
			c.wantRefusal(protocol.PreconditionFailed, restoreCommand("docs", "", at, &pb.Restore{}))
			c.wantRefusal(protocol.PreconditionFailed, copyPastCommand(&pb.CopyPastRequest{Bucket: "docs", At: at, ToBucket: "other"}))
			c.mustApply(createSnapshotCommand("docs", "kept", at))
		}
		restore := resultVersion(c.mustApply(restoreCommand("docs", "", at, &pb.Restore{})))
		for _, job := range []protocol.Version{fork, second, restore} {
			c.finishJob(job, 1)
			c.collectGarbage()
		}
		c.wantContents("docs", want)
	}
}

// TestIncompleteForkComesBackIncomplete: the trash must not make an ordinary bucket of it.
func TestIncompleteForkComesBackIncomplete(t *testing.T) {
	c := newForker(t, nil)
	c.putBucket("fork", 0, 1000)
	c.mustApply(sizedCommit("docs", "a", 1))
	c.mustApply(sizedCommit("docs", "b", 1))
	job := c.beginFork("docs", "fork", nil)
	c.mustApply(copyStepCommand(job, 1))
	at := c.mustApply(cancelJobCommand(job)).Version
	c.mustApply(removeObjectCommand("fork", "a"))
	c.mustApply(deleteBucketCommand("fork"))
	c.checkNow()
	c.finishJob(resultVersion(c.mustApply(restoreCommand("fork", "", at, &pb.Restore{}))), 1)
	c.wantRefusal(protocol.ReadOnly, sizedCommit("fork", "c", 1))
	c.checkNow()
}
