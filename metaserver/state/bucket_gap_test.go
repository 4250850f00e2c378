package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestBucketThatReturnsHasAGapUntilItsJobEnds(t *testing.T) {
	for _, undo := range []string{"", "undo"} {
		c := newCopierAt(t, state.FeatureLevel, 3)
		findGap := func(prefix string) *pb.BucketGap {
			gap, err := state.FindBucketGap(c.table, "docs", prefix)
			if err != nil {
				t.Fatal(err)
			}
			return gap
		}
		c.mustApply(createBucketCommand("docs", &pb.BucketChange{}))
		c.putBucket("docs", 0, 1e9)
		at := c.mustApply(sizedCommit("docs", "x/a", 100)).Version
		c.mustApply(removeObjectCommand("docs", "x/a"))
		c.mustApply(deleteBucketCommand("docs"))
		if !findGap("").GetIsAbsent() {
			t.Errorf("the deleted bucket has the gap %v", findGap(""))
		}

		q := restoreCheck(at, &pb.Restore{Undo: undo})
		q.Prefix, q.ToPrefix = "x/", "x/"
		job := resultVersion(c.mustApply(state.CommandOfPrecheck(q)))
		for prefix, isFilled := range map[string]bool{"": true, "x/a": true, "y/": false} {
			if gap := findGap(prefix); (gap != nil) != isFilled || gap.GetIsAbsent() {
				t.Errorf("with the snapshot %q, %q has the gap %v", undo, prefix, gap)
			}
		}
		c.finishJob(job, 10)

		// The bucket is in use now, so a second restore must not stop its clients.
		c.mustApply(state.CommandOfPrecheck(restoreCheck(at, &pb.Restore{})))
		if gap := findGap(""); gap != nil {
			t.Errorf("after the job: %v", gap)
		}
	}
}

func TestFirstCopyIsAGapFromLevel11(t *testing.T) {
	begun := &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_FIRST_COPY, Value: []byte(protocol.FirstCopyByReplicate)}
	old := bucketTest{newMachine(t)}
	old.bootstrapAt(protocol.FirstCopyLevel-1, 0)
	old.refuses(protocol.Unsupported, createBucketCommand("docs", changeOfSettings(begun)))

	b := bucketTest{newMachine(t)}
	b.bootstrapAt(protocol.FirstCopyLevel, 0)
	b.mustApply(createBucketCommand("docs", changeOfSettings(begun)))
	if gap, err := state.FindBucketGap(b.table, "docs", "a"); err != nil || !strings.Contains(gap.GetDetail(), "`ashlar replicate promote docs`") {
		t.Errorf("during the copy: %v, %v", gap, err)
	}
	b.mustApply(updateBucketCommand("docs", changeOfSettings(&pb.BucketSetting{Kind: begun.Kind, Remove: true})))
	if gap, err := state.FindBucketGap(b.table, "docs", "a"); err != nil || gap != nil {
		t.Errorf("after the copy: %v, %v", gap, err)
	}
}
