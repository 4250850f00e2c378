//go:build scenarios

package costs

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// storedShare says that a restart or an election may store a tenth of the metadata.
const storedShare = 10

// prepareBackupAfter returns the job of the first backup after an event and one PUT.
func prepareBackupAfter(event func(*store)) func(*store) func() {
	return func(s *store) func() {
		s.removeRules()
		for range protocol.BackupSlots { // Then the backups have no file that the next one frees.
			s.backUp()
		}
		before := s.readStatus().GetBackupPlainBytes()
		event(s)
		s.put(s.newSeries(versionedBucket, 0), 1)
		return func() {
			s.backUp()
			s.growths = append(s.growths, float64(s.readStatus().GetBackupPlainBytes())/float64(before)-1)
		}
	}
}

// checkGrowths judges the least of the tries, as compare does.
func (s *store) checkGrowths(j job) {
	growths := s.growths
	s.growths = nil
	if !j.storesLittle {
		return
	}
	s.t.Logf("%s has added these shares to the backups: %.3f", j.name, growths)
	if slices.Min(growths) > 1.0/storedShare {
		s.t.Errorf("%s stores more than 1/%d of the metadata", j.name, storedShare)
	}
}

func (s *store) restart() {
	s.stop()
	s.start(time.Hour)
}

func (s *store) elect() {
	before := s.findLeader()
	wait.Within(s.t, s.ctx, "another metaserver leads", func() bool {
		if s.findLeader() != before {
			return true
		}
		_, _ = admin.New(s.sdk).TransferLeadership(s.ctx, "")
		return false
	})
	s.awaitRedundancy()
}

// changeLayout returns when the sweep has ended, and the blocks have moved. Without changes, it only balances the layout.
func (s *store) changeLayout(changes ...*pb.NodeChange) {
	operator := admin.New(s.sdk)
	plan, err := operator.Plan(s.ctx, changes)
	must(s.t, err)
	applied, err := operator.Apply(s.ctx, plan, "costs")
	must(s.t, err)
	id := fmt.Sprint("sweep-", applied.GetSweep())
	wait.Within(s.t, s.ctx, id+" ends", func() bool {
		all, _ := operator.Jobs(s.ctx, true)
		return slices.ContainsFunc(all, func(j *pb.JobInfo) bool { return j.GetId() == id && j.GetState() == "done" })
	})
}

func prepareSweep(s *store) func() { return func() { s.changeLayout() } }

const (
	codedBucket = "coded"
	// codedObjects is even, so that they fill stripes of the code 2+1.
	codedObjects = 20
)

// addCodedBucket also adds the third blockserver that the code needs.
func (s *store) addCodedBucket() {
	must(s.t, errorOf(s.roles.AddBlockserver()))
	const third = 3
	s.awaitStatus("the new blockserver is in the layout", func(status *pb.ClusterStatus) bool {
		return len(status.Nodes) == third && status.Nodes[third-1].State == pb.NodeState_NODE_STATE_UP
	})
	s.changeLayout()
	code, err := protocol.NewCode(2, 1)
	must(s.t, err)
	must(s.t, errorOf(s.sdk.CreateBucket(s.ctx, codedBucket, client.BucketChange{Code: &code})))
}

// prepareCoding includes the backup that new stripes wait for.
func prepareCoding(s *store) func() {
	if len(s.roles.Block) < 3 {
		s.addCodedBucket()
	}
	s.run("gc", "set", "--code-after", "1d")
	before := s.readStatus().Counters.GetCodedBlocks()
	for range codedObjects {
		content := make([]byte, 2*protocol.MinCodedSize)
		for i := range content {
			content[i] = byte(s.random.Uint32())
		}
		must(s.t, errorOf(s.sdk.Put(s.ctx, codedBucket, fmt.Sprint(s.random.Uint64()), bytes.NewReader(content))))
	}
	s.awaitRedundancy()
	s.backUp()
	return func() {
		s.run("gc", "set", "--code-after", "1s")
		s.awaitStatus("the blocks are coded", func(status *pb.ClusterStatus) bool {
			c := status.Counters
			return c.GetCodedBlocks() >= before+codedObjects && c.GetFormingStripes() == 0
		})
	}
}
