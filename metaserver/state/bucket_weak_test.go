package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNewBucketInheritsNoWeakRedundancy(t *testing.T) {
	for _, want := range []struct{ level, before, after uint32 }{{10, 1, 0}, {10, 3, 0}, {10, 4, 4}, {9, 1, 1}} {
		c := newCopierAt(t, want.level, 4)
		c.mustApply(ownedBucketCommand("cache", "shop"))
		c.putBucket("cache", want.before, 0)
		c.mustApply(deleteBucketCommand("cache"))
		c.mustApply(ownedBucketCommand("cache", "clinic"))
		if got := c.rowOfBucket("cache").Redundancy; got != want.after {
			t.Errorf("%+v: the new bucket has %d copies", want, got)
		}
		c.checkNow()
	}
}

func TestRestoredBucketGetsItsWeakRedundancyBack(t *testing.T) {
	c := newCopierAt(t, state.FeatureLevel, 3)
	c.mustApply(ownedBucketCommand("cache", "shop"))
	c.putBucket("cache", 1, 1e9)
	at := c.mustApply(sizedCommit("cache", "a", 1)).Version
	c.mustApply(removeObjectCommand("cache", "a"))
	c.mustApply(deleteBucketCommand("cache"))
	deleted := c.rowOfBucket("cache").Redundancy
	c.mustApply(restoreCommand("cache", "", at, &pb.Restore{}))
	if back := c.rowOfBucket("cache").Redundancy; deleted != 0 || back != 1 {
		t.Errorf("the name has %d copies after the deletion, and %d after the restore", deleted, back)
	}
	c.checkNow()
}
