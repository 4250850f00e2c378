package dispatch_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestAnOldCountOfLostBackupsHidesNothing: a backup has healed the blocks since.
func TestAnOldCountOfLostBackupsHidesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		b.commitObject("a", 1, 2, 3)
		d, silent := b.newPingingDispatcher()
		b.runDispatcher(d, 1)
		d.Backups().KeepLostCount(5)
		for n := range uint32(3) {
			silent.setSilent(n+1, true)
		}
		wait.Until(t, "the object's block is unreadable", func() bool {
			s := &pb.ClusterStatus{}
			return d.DescribeCluster(t.Context(), pb.Level_LEVEL_STALE, s) == nil && s.UnreadableBlocks == 1
		})
	})
}

// TestCountsOmitOnlyTheLostBlocksOfBackups, in a cluster that is too large for a count on demand.
func TestCountsOmitOnlyTheLostBlocksOfBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 5)
		for i := range 2100 {
			b.commitObject(fmt.Sprint(i), 3, 4, 5)
		}
		b.commitObject("lost", 1, 2)
		h, v := protocol.HashOf([]byte("part")), b.version()
		var claims []*pb.Claim
		for _, n := range b.nodes[:2] {
			claims = append(claims, &pb.Claim{Node: n.id, Incarnation: n.incarnation, Ack: 5, Generation: v.Generation, Counter: v.Counter})
		}
		b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: protocol.BackupBucket, Name: "backup-0", Size: 100, ContentType: protocol.TypeBackup, Claims: claims,
			Blocks: &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{100}, StoredSizes: []uint32{60}},
		}}})
		for _, node := range []uint32{1, 2} {
			b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: node, AcceptLoss: true}}})
		}
		d := dispatch.New(dispatch.Config{Log: b, Registry: prometheus.NewRegistry(), Ping: (&silence{}).ping})
		follower := &pb.ClusterStatus{Counters: &pb.Counters{UnderReplicatedBlocks: 2, ReferencedByCopies: []uint64{1}}}
		if err := d.DescribeCluster(t.Context(), pb.Level_LEVEL_STALE, follower); err != nil || follower.Counters.ReferencedByCopies[0] != 1 || follower.AtRiskBlocks != 2 {
			t.Errorf("before the removed nodes are cleared: %v, %v", follower, err)
		}
		b.runDispatcher(d, 1)
		wantOneLost := func() {
			wait.Until(t, "only the object's block is lost", func() bool {
				time.Sleep(time.Second)
				s := &pb.ClusterStatus{}
				return d.DescribeCluster(t.Context(), pb.Level_LEVEL_STALE, s) == nil && s.GetLostBlocks() == 1 && s.UnreadableBlocks == 1
			})
		}
		wantOneLost()
		if err := d.Backups().Delete(t.Context(), []*pb.DeleteItem{{Name: "backup-0"}}); err != nil {
			t.Fatal(err)
		}
		wantOneLost()
	})
}
