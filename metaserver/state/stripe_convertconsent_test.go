package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLowerFactorReachesEveryObjectButTheLockedOnes(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newReplicatedBed(t, state.LowersCopiesLevel)
	blocks := func(name string) *pb.Blocks { return madeUpBlocks(name, 2) }
	b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
	b.ask(&record.PutBucket{Redundancy: 4})
	b.putPages("large", blocks("page 1"), blocks("page 2"))
	b.put("in a snapshot", blocks("in a snapshot"))
	b.mustApply(createSnapshotCommand("coded", "first", nil))
	b.mustApply(deleteCommand("coded", "in a snapshot"))
	b.ask(&record.PutBucket{Redundancy: 4, TrashKeepMs: 1000})
	b.put("in the trash", blocks("in the trash"))
	b.mustApply(deleteCommand("coded", "in the trash"))
	b.mustApply(updateBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true}))
	b.put("photo", blocks("noncurrent"))
	b.put("photo", blocks("locked"))
	b.mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "coded", Name: "photo", Change: &pb.LockChange{LegalHold: new(true)}}}})

	for _, c := range []struct {
		hasConsent bool
		want       uint32
	}{{false, 4}, {true, 2}} {
		b.ask(&record.PutBucket{Redundancy: 2, MayWeaken: c.hasConsent})
		b.finishConversion(1)
		for _, name := range []string{"page 1", "page 2", "in a snapshot", "in the trash", "noncurrent"} {
			b.expectAsked(name, blocks(name), c.want)
		}
		b.expectAsked("the locked version", blocks("locked"), 4)
	}
}

func TestTheUpgradeTakesNoCopies(t *testing.T) {
	b, blocks := newReplicatedBed(t, 10), madeUpBlocks("a", 1)
	b.put("a", blocks)
	b.ask(&record.PutBucket{Redundancy: 1, MayWeaken: true})
	c := b.cluster()
	c.Settings.FeatureLevel = state.LowersCopiesLevel
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}})
	b.expectConverting("after the upgrade")
	b.ask(&record.PutBucket{Redundancy: 2})
	b.finishConversion(1)
	b.expectAsked("the object from before", blocks, 0)
}

func TestAnObjectThatWasLeftDoesNotFallBelowItsBucket(t *testing.T) {
	const twoOne = 2<<8 | 1
	for name, c := range map[string]struct{ before, object, bucket, after uint32 }{
		"a fall passes the bucket's code": {3, 0, twoOne, 1},
		"a rise passes the object's code": {1, twoOne, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			b, blocks := newReplicatedBed(t, state.LowersCopiesLevel), madeUpBlocks("a", 1)
			b.setClusterCopies(c.before)
			b.ask(&record.PutBucket{Code: c.object, AcceptZoneLoss: true})
			b.put("a", blocks)
			b.ask(&record.PutBucket{Code: c.bucket, AcceptZoneLoss: true})
			b.finishConversion(1)
			b.expectAsked("without consent, the object", blocks, c.object)
			b.setClusterCopies(c.after)
			b.finishSearch(1)
			b.finishConversion(1)
			b.expectAsked("the object", blocks, c.bucket)
		})
	}
}

func TestABlockKnowsWhetherItHasLostItsRedundancy(t *testing.T) {
	b, blocks := newReplicatedBed(t, 11), madeUpBlocks("a", 1)
	expect := func(when string, copies int, want bool) {
		t.Helper()
		if row := b.block(blocks.Hashes); len(row.Copies) != copies || row.LostRedundancy != want {
			t.Fatalf("%s: %v", when, row)
		}
	}
	b.put("lost", blocks)
	other := madeUpBlocks("other", 1)
	b.ask(&record.PutBucket{Redundancy: 1})
	b.putOn("coded", other, []uint32{1})
	b.ask(&record.PutBucket{Redundancy: 3})
	b.finishConversion(1)
	if row := b.block(other.Hashes); len(row.Copies) != 1 || row.LostRedundancy {
		t.Fatalf("after its factor was raised: %v", row)
	}
	for copies := len(b.block(blocks.Hashes).Copies); copies > 1; copies-- {
		expect("before a loss", copies, false)
		held := b.block(blocks.Hashes).Copies[0]
		lost := &record.NodeBlock{Hash: blocks.Hashes, Node: held.Node, Version: state.VersionToPB(state.HeldVersion(held))}
		b.mustApply(&record.Command{Body: &record.Command_Lost{Lost: &record.Lost{Items: []*record.NodeBlock{lost}}}})
	}
	expect("after the losses", 1, true)
}

// readCounter counts the rows that are read.
type readCounter struct {
	state.Table
	rows int
}

func (c *readCounter) Get(key []byte) ([]byte, bool, error) {
	c.rows++
	return c.Table.Get(key)
}

func (c *readCounter) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return c.Table.Scan(lower, upper, func(key, value []byte) bool {
		c.rows++
		return fn(key, value)
	})
}

// TestAConversionReadsItsBucketOnce: each object costs the key that is found, its row, its block's record, and the due time
// of that block's work. The other bucket is twice as large, and costs nothing.
func TestAConversionReadsItsBucketOnce(t *testing.T) {
	tier.Need(t, tier.CI)
	usual := tier.Pick(200, 1000, 10_000)
	for _, objects := range []int{usual, 10 * usual} {
		counter := &readCounter{Table: table.NewMemory()}
		b := &stripeBed{machine: newMachineOn(t, counter)}
		b.bootstrapAt(state.LowersCopiesLevel, 5)
		b.unchecked = true
		for i := range objects {
			blocks := madeUpBlocks(fmt.Sprint(i), 1)
			b.put(fmt.Sprint(i), blocks)
			b.reuse("other", fmt.Sprint(i), blocks)
			b.reuse("other", fmt.Sprint("again", i), blocks)
		}
		b.ask(&record.PutBucket{Redundancy: 4})
		counter.rows = 0
		begun, entries := time.Now(), 0
		for b.applies(convertStepCommand("coded", state.MaxBatch)) {
			entries++
		}
		t.Logf("%d objects: %d rows read in %d log entries and %v", objects, counter.rows, entries, time.Since(begun))
		if lacking := b.counters().UnderReplicatedBlocks; counter.rows > 5*objects || lacking != uint64(objects) {
			t.Errorf("%d objects: %d rows were read, and %d blocks wait for copies", objects, counter.rows, lacking)
		}
	}
}
