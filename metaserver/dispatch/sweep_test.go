package dispatch_test

import (
	"context"
	"fmt"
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

const sweepStepTime = 100 * time.Millisecond

// slowSteps is a log in which each step of a sweep takes sweepStepTime.
type slowSteps struct {
	*bed
	begun chan time.Time
}

// Propose implements dispatch.Log.
func (s slowSteps) Propose(ctx context.Context, c *record.Command) (*record.Result, error) {
	if c.GetSweepStep() != nil {
		s.begun <- time.Now()
		time.Sleep(sweepStepTime)
	}
	return s.bed.Propose(ctx, c)
}

// TestSweepIsPacedByItsSteps: after a step that finds nothing to move, the next waits for no tick. But it
// leaves most of the time to users' commits, however many rounds begin.
func TestSweepIsPacedByItsSteps(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 3)
		for page := range 110 {
			v := b.version()
			q := &pb.CommitRequest{Bucket: "bucket", Name: fmt.Sprint(page), Size: protocol.MaxBlocksPerPage, Blocks: &pb.Blocks{}}
			for i := range uint32(protocol.MaxBlocksPerPage) {
				h := protocol.HashOf(fmt.Append(nil, page, i))
				q.Blocks.Hashes = append(q.Blocks.Hashes, h[:]...)
				q.Blocks.PlainSizes, q.Blocks.StoredSizes = append(q.Blocks.PlainSizes, 1), append(q.Blocks.StoredSizes, 1)
				for _, n := range b.nodes {
					q.Claims = append(q.Claims, &pb.Claim{Block: i, Node: n.id, Incarnation: 1, Generation: v.Generation, Counter: v.Counter})
				}
			}
			b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: q}})
		}
		for _, n := range b.nodes { // no inventory begins, whose pages would start rounds
			n.fault = func(*pb.OrdersRequest) (error, bool) { return protocol.Errorf(protocol.Unavailable, "silent"), false }
		}
		const up, down = pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN
		for _, q := range []*record.SetNodeState{{IfState: up, State: down}, {IfState: down, State: down, Away: true}} {
			q.Node, q.IfIncarnation = 3, 1
			b.mustApply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: q}})
		}
		hasEnded := func() bool {
			_, sweep, err := state.RunningSweep(b.rows.View())
			return err == nil && sweep == nil
		}
		if hasEnded() {
			t.Fatal("no sweep runs")
		}
		log := slowSteps{b, make(chan time.Time, 100)}
		d := dispatch.New(dispatch.Config{
			Log: log, Nodes: b, Registry: prometheus.NewRegistry(),
			Timing: dispatch.Timing{RoundTick: time.Hour, UnreferenceTick: time.Hour, Rest: time.Hour, MaxRest: time.Hour},
			Ping:   func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
		})
		b.runDispatcher(d, 1)
		wait.Until(t, "the third step has begun", func() bool {
			d.StartRound()
			return len(log.begun) >= 3
		})
		wait.Until(t, "the sweep has ended", hasEnded)
		if len(log.begun) < 5 {
			t.Fatalf("the sweep had only %d steps", len(log.begun))
		}
		for last := <-log.begun; len(log.begun) > 0; {
			next := <-log.begun
			if next.Sub(last) < 4*sweepStepTime {
				t.Errorf("a step of %v began %v after the one before", sweepStepTime, next.Sub(last))
			}
			last = next
		}
	})
}
