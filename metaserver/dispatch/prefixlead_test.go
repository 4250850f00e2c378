package dispatch_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestDeleteOfPrefixAcrossLeaders: two leaders work on one prefix deletion, and one is
// deposed in the middle. There are more objects than may wait for their references to be
// released. Every object is deleted once, and the number that waits exceeds the limit by
// one step at most.
func TestDeleteOfPrefixAcrossLeaders(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		const objects = 3000
		for i := range objects {
			b.commitObject(fmt.Sprintf("gone/%04d", i), 1, 2, 3)
		}
		b.commitObject("kept/1", 1, 2, 3)
		b.mustApply(&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "bucket", Prefix: "gone/"}}})
		first, second := b.newDispatcher(), b.newDispatcher()
		end := b.runDispatcher(first, 1)
		b.runDispatcher(second, 2)
		wait.Until(b.t, "the delete has begun", func() bool { return b.counters().Objects < objects })
		end()
		wait.Until(b.t, "the delete ends", func() bool {
			n := b.counters()
			if n.UnreferenceJobs > dispatch.MaxPendingJobs+1000 {
				t.Fatalf("%d jobs wait", n.UnreferenceJobs)
			}
			return n.PrefixJobs == 0 && n.UnreferenceJobs == 0
		})
		jobs, err := state.PrefixJobs(b.rows.View(), true)
		if err != nil || len(jobs) != 1 || jobs[0].Objects != objects || jobs[0].References != objects {
			t.Fatal(err, jobs)
		}
		if n := b.counters(); n.Objects != 1 || n.References != 1 {
			t.Errorf("%d objects and %d references are left", n.Objects, n.References)
		}
	})
}

// TestCopyOfPrefixWaitsForCopies: a move to a bucket with more copies waits while no copies are
// made, says so, and other changes cause no steps meanwhile. The next leader makes the copies and
// ends the job.
func TestCopyOfPrefixWaitsForCopies(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		const objects = 3 * protocol.MaxPendingCopies
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "bucket", Redundancy: 1}}})
		for i := range objects {
			b.commitObject(fmt.Sprintf("%04d", i), 1)
		}
		b.mustApply(&record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{Bucket: "bucket", ToBucket: "three", Moves: true}}})
		log := &stepCounter{bed: b}
		withoutNodes := dispatch.New(dispatch.Config{
			Log: log, Registry: prometheus.NewRegistry(), Timing: dispatch.Timing{UnreferenceTick: time.Hour},
			Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
		})
		awaitReason := func(want string) {
			t.Helper()
			wait.Until(t, "the job waits for "+want, func() bool {
				withoutNodes.WakeLoops()
				jobs, err := withoutNodes.Jobs(t.Context(), false)
				return err == nil && len(jobs) == 1 && jobs[0].WaitsFor == want
			})
		}
		const forCopies = "more copies of the blocks of 100 objects"
		end := b.runDispatcher(withoutNodes, 1)
		awaitReason(forCopies)
		end()

		// A step that the log has refused is tried again, although the state is the same.
		log.full.Store(true)
		end = b.runDispatcher(withoutNodes, 2)
		awaitReason("space for metadata: the disk is full")
		log.full.Store(false)
		awaitReason(forCopies)

		steps := log.steps.Load()
		for range 20 {
			b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "other", Name: "empty"}}})
			views := log.views.Load()
			withoutNodes.WakeLoops()
			wait.Until(t, "the three loops have looked", func() bool { return log.views.Load() >= views+3 })
		}
		if more := log.steps.Load() - steps; more > 0 {
			t.Errorf("%d steps were logged for a job that waits", more)
		}
		end()

		b.runDispatcher(b.newDispatcher(), 3)
		wait.Until(t, "the move ends", func() bool { n := b.counters(); return n.PrefixJobs == 0 && n.UnreferenceJobs == 0 })
		moved, err := state.ListObjects(b.rows.View(), &pb.ListRequest{Bucket: "three", Limit: protocol.MaxListPage})
		if n := b.counters(); err != nil || len(moved.Objects) != objects || n.Objects != objects+1 || n.References != objects || n.ReferencedByCopies[1] != 0 {
			t.Errorf("%d objects have moved, %v; %v", len(moved.GetObjects()), err, n)
		}
	})
}

// stepCounter is a log that counts its views, and the steps of copies.
type stepCounter struct {
	*bed
	steps, views atomic.Uint64
	// full makes it refuse these steps.
	full atomic.Bool
}

func (l *stepCounter) Propose(ctx context.Context, cmd *record.Command) (*record.Result, error) {
	if cmd.GetCopyPrefixStep() != nil {
		if l.full.Load() {
			return nil, protocol.Errorf(protocol.Full, "the disk is full")
		}
		l.steps.Add(1)
	}
	return l.bed.Propose(ctx, cmd)
}

func (l *stepCounter) View(ctx context.Context, level pb.Level, least protocol.Version) (state.View, error) {
	l.views.Add(1)
	return l.bed.View(ctx, level, least)
}
