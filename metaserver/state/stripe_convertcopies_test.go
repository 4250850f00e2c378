package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newReplicatedBed is a cluster with five nodes that has never had an erasure code.
func newReplicatedBed(t *testing.T, level uint32) *stripeBed {
	b := &stripeBed{machine: newMachine(t)}
	b.bootstrapAt(level, 5)
	return b
}

func (b *stripeBed) listConverting() (buckets []string) {
	running, err := state.Conversions(b.table, 10_000)
	b.require(err)
	for _, c := range running {
		buckets = append(buckets, c.Bucket)
	}
	return buckets
}

func (b *stripeBed) expectConverting(when string, want ...string) {
	b.tb.Helper()
	if got := b.listConverting(); !slices.Equal(got, want) {
		b.tb.Fatalf("%s, the conversions are %q and not %q", when, got, want)
	}
}

// finishSearch takes steps of this length, and counts them.
func (b *stripeBed) finishSearch(count uint32) (steps int) {
	for b.applies(convertStepCommand("", count)) {
		steps++
	}
	return steps
}

func (b *stripeBed) setClusterCopies(copies uint32) {
	b.tb.Helper()
	b.mustApply(setRedundancyCommand(b.cluster().SettingsVersion, &pb.ClusterSetRequest{Redundancy: copies, Quorum: min(copies, 2)}))
}

func (b *stripeBed) raiseToLevel10() {
	b.tb.Helper()
	c := b.cluster()
	c.Settings.FeatureLevel = 10
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}})
}

func TestHigherFactorReachesEveryObject(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, count := range []uint32{1, state.MaxBatch} {
		b := newReplicatedBed(t, 10)
		blocks := func(name string) *pb.Blocks { return madeUpBlocks(name, 2) }
		b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
		b.ask(&record.PutBucket{Redundancy: 1})
		b.putPages("large", blocks("page 1"), blocks("page 2"))
		b.put("in a snapshot", blocks("in a snapshot"))
		b.mustApply(createSnapshotCommand("coded", "first", nil))
		b.mustApply(deleteCommand("coded", "in a snapshot"))
		b.ask(&record.PutBucket{Redundancy: 1, TrashKeepMs: 1000})
		b.put("in the trash", blocks("in the trash"))
		b.mustApply(deleteCommand("coded", "in the trash"))
		b.mustApply(updateBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true}))
		b.put("photo", blocks("noncurrent"))
		b.put("photo", blocks("locked"))
		b.mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "coded", Name: "photo", Change: &pb.LockChange{LegalHold: new(true)}}}})

		for _, copies := range []uint32{0, 5} {
			b.ask(&record.PutBucket{Redundancy: copies})
			b.finishConversion(count)
			for _, name := range []string{"page 1", "page 2", "in a snapshot", "in the trash", "noncurrent", "locked"} {
				b.expectAsked(name, blocks(name), copies)
			}
		}
		if lacking := b.counters().UnderReplicatedBlocks; lacking != 12 {
			t.Errorf("%d of 12 blocks wait for copies", lacking)
		}
	}
}

func TestOnlyAHigherFactorBeginsAConversion(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct{ level, from, to uint32 }{{10, 5, 0}, {10, 0, 1}, {10, 0, 3}, {10, 3, 0}, {10, 4, 4}, {9, 1, 0}, {9, 0, 5}} {
		b := newReplicatedBed(t, c.level)
		b.ask(&record.PutBucket{Redundancy: c.from})
		b.expectConverting("without objects")
		b.put("a", madeUpBlocks("a", 1))
		b.ask(&record.PutBucket{Redundancy: c.to, Convert: true})
		b.expectConverting(fmt.Sprintf("after %+v", c))
	}
}

func TestConversionTakesNoCopiesAway(t *testing.T) {
	b, few, many, shared := newReplicatedBed(t, 10), madeUpBlocks("few", 1), madeUpBlocks("many", 1), madeUpBlocks("shared", 1)
	b.ask(&record.PutBucket{Redundancy: 5})
	b.put("many", many)
	b.ask(&record.PutBucket{Redundancy: 1})
	b.put("few", few)
	b.put("shared", shared)
	b.reuse("other", "shared", shared)
	b.ask(&record.PutBucket{Redundancy: 2})
	b.finishConversion(1)
	b.expectAsked("the object with few copies", few, 2)
	b.expectAsked("the object with many copies", many, 5)
	if row := b.block(shared.Hashes); row.Refs != 2 || len(row.Levels) != 1 || row.Levels[0].Redundancy != 2 || row.Levels[0].Refs != 1 {
		t.Errorf("a block that another bucket shares has become %v", row)
	}
}

func TestFactorChangesDuringConversion(t *testing.T) {
	tier.Need(t, tier.CI)
	first, second, small := madeUpBlocks("first", 1), madeUpBlocks("second", 1), madeUpBlocks("small", 1)
	for _, c := range []struct{ then, small, large uint32 }{{5, 5, 5}, {0, 4, 0}, {1, 4, 2}} {
		b := newReplicatedBed(t, 10)
		b.ask(&record.PutBucket{Redundancy: 2})
		b.put("a", small)
		b.putPages("large", first, second)
		b.ask(&record.PutBucket{Redundancy: 4})
		b.mustApply(convertStepCommand("coded", 1))
		b.mustApply(convertStepCommand("coded", 1))
		b.expectAsked("the first page", first, 4)
		b.ask(&record.PutBucket{Redundancy: c.then})
		b.finishConversion(1)
		b.expectAsked("the small object", small, c.small)
		b.expectAsked("the first page", first, c.large)
		b.expectAsked("the second page", second, c.large)
	}
}

func TestHigherFactorReachesAnUploadInFlight(t *testing.T) {
	b, blocks := newReplicatedBed(t, 10), madeUpBlocks("late", 2)
	b.ask(&record.PutBucket{Redundancy: 1})
	commit := b.uploadPages("a", blocks)
	b.ask(&record.PutBucket{Redundancy: 4})
	b.finishConversion(1)
	b.mustApply(commit)
	b.finishConversion(1)
	b.expectAsked("the object", blocks, 4)
}

func TestHigherFactorReachesAnObjectOfAFormerBucket(t *testing.T) {
	b, blocks := newReplicatedBed(t, 10), madeUpBlocks("a", 1)
	b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
	b.ask(&record.PutBucket{Redundancy: 1, TrashKeepMs: 1000})
	b.put("a", blocks)
	b.mustApply(deleteCommand("coded", "a"))
	b.mustApply(deleteBucketCommand("coded"))
	b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
	b.expectConverting("with a new bucket")
	b.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "coded", Name: "a", Former: true}}})
	b.finishConversion(1)
	b.expectAsked("the object", blocks, 0)
}

func TestChangeOfTheClustersFactorLeavesNoObjectBehind(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, c := range map[string]struct {
		object, bucket, cluster uint32
		converts                bool
	}{
		"a rise passes the object":        {3, 0, 4, true},
		"a fall passes the bucket":        {0, 3, 2, true},
		"all follow a rise":               {0, 0, 4, false},
		"all follow a fall":               {0, 0, 2, false},
		"a rise does not pass the object": {4, 0, 4, false},
		"a fall does not pass the bucket": {0, 2, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, blocks := newReplicatedBed(t, 10), madeUpBlocks("a", 1)
			b.ask(&record.PutBucket{Redundancy: c.object})
			b.put("a", blocks)
			b.ask(&record.PutBucket{Redundancy: c.bucket})
			b.setClusterCopies(c.cluster)
			if !c.converts {
				b.expectConverting("after the change")
				return
			}
			b.finishSearch(1)
			b.finishConversion(1)
			b.expectAsked("the object", blocks, c.bucket)
		})
	}
}

func TestAutomaticFactorLeavesNoObjectBehind(t *testing.T) {
	b, blocks := &stripeBed{machine: newMachine(t)}, madeUpBlocks("a", 1)
	b.bootstrapAt(10, 1)
	b.mustApply(setRedundancyCommand(b.cluster().SettingsVersion, &pb.ClusterSetRequest{AutoRedundancy: true, AutoQuorum: true}))
	b.ask(&record.PutBucket{Redundancy: 1})
	b.put("a", blocks)
	b.ask(&record.PutBucket{})
	b.mustApply(registerCommand(2, 1))
	b.changeLayout(&pb.NodeChange{Node: 2, Kind: pb.NodeChange_ADD})
	b.finishSearch(1)
	b.finishConversion(1)
	b.expectAsked("the object", blocks, 0)
}

func TestFactorRaisedBeforeLevel10(t *testing.T) {
	b, blocks := newReplicatedBed(t, 9), madeUpBlocks("a", 1)
	b.ask(&record.PutBucket{Redundancy: 1})
	b.put("a", blocks)
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "cache", Redundancy: 1}}})
	b.mustApply(sizedCommit("cache", "a", 1))
	b.ask(&record.PutBucket{})
	if r := b.applyOne(convertStepCommand("", 1)); protocol.Kind(r.Kind) != protocol.Unsupported {
		t.Errorf("a step of the search at level 9: %v", r)
	}
	b.raiseToLevel10()
	b.finishSearch(1)
	b.expectConverting("after the search", "coded")
	b.finishConversion(1)
	b.expectAsked("the object", blocks, 0)
}

func TestLevel10ScansNothingWithoutOwnFactors(t *testing.T) {
	b := newReplicatedBed(t, 9)
	b.put("a", madeUpBlocks("a", 1))
	b.raiseToLevel10()
	b.expectConverting("at level 10")
}

func TestSearchVisitsManyBucketsInSteps(t *testing.T) {
	b := newReplicatedBed(t, 9)
	b.unchecked = true
	b.ask(&record.PutBucket{Redundancy: 1})
	b.put("a", madeUpBlocks("a", 1))
	var names []string
	for i := range state.MaxBatch {
		names = append(names, fmt.Sprint("bucket-", i))
		b.mustApply(sizedCommit(names[i], "a", 1))
	}
	b.raiseToLevel10()
	b.unchecked = false
	if steps := b.finishSearch(state.MaxBatch); steps < 4 {
		t.Errorf("the search has taken %d steps", steps)
	}
	slices.Sort(names)
	b.expectConverting("after the search", names...)
}

// The parts of uploads have the redundancy of their own buckets.
func TestHigherFactorSparesTheBucketOfTheGateways(t *testing.T) {
	b := newReplicatedBed(t, 10)
	b.mustApply(sizedCommit(protocol.GatewayBucket, "a", 1))
	raise := &record.PutBucket{Bucket: protocol.GatewayBucket, Redundancy: 5, IfVersion: b.bucketInfo(protocol.GatewayBucket).GetVersion()}
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: raise}})
	b.expectConverting("after a higher factor")
}
