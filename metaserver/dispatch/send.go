package dispatch

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// failuresBeforeWarning is how many batches sent to a node must fail before a warning is logged. A starting node may
// reject the first ones, because the leader learns that its registration has succeeded before the node does.
const failuresBeforeWarning = 3

// sendBatch sends a batch of block operations to its node, records the results in the Raft log, and frees the node for
// the next batch. If there is no response, the operations are planned again.
func (l *leading) sendBatch(ctx context.Context, b *nodememory.Batch, pace int, mayYield bool) {
	q := &pb.OrdersRequest{
		Generation: b.Generation, Term: l.term, Orders: b.Orders, Node: uint32(b.Node.ID), Incarnation: uint64(b.Node.Incarnation),
		SliceMs: uint32(orderSlice.Milliseconds()), MayYield: mayYield,
	}
	begun := time.Now()
	timed, cancel := context.WithTimeout(ctx, l.cfg.Timing.OrderTimeout)
	ans, err := l.cfg.Nodes.SendOrders(timed, b.Node.Address, q)
	cancel()
	if err == nil && protocol.NodeID(ans.GetNode()) != b.Node.ID {
		err = protocol.Errorf(protocol.Unavailable, "node %d responds at the address of node %s", ans.GetNode(), b.Node.ID)
	}
	l.metrics.countBatch(q, ans, err)
	if err == nil {
		err = l.proposeResults(ctx, b.Node.ID, q.Orders, ans.Answers)
	}
	took := time.Since(begun)
	if ctx.Err() == nil {
		failures := 0
		l.withMemory(func(m *nodememory.Memory) { failures = m.EndBatch(time.Now(), b, ans, err, throttleDelay(took, pace)) })
		if failures == failuresBeforeWarning {
			l.cfg.Logger.Warn("orders failed; will try again", "node", b.Node.ID, "address", b.Node.Address, "error", err)
		}
		l.noteFailedOrders(b.Node.ID, ans, err, failures)
	}
	l.StartRound()
}

// proposeResults turns responses into log commands, proposes them, and queues suspect copies
// for verification.
func (l *leading) proposeResults(ctx context.Context, n protocol.NodeID, sent []*pb.Order, answers []*pb.OrderAnswer) error {
	if len(answers) == 0 {
		return nil
	}
	var commands []*record.Command
	err := l.readState(ctx, func(r state.Reader) error {
		obs, err := l.observe(r)
		if err != nil {
			return err
		}
		if commands, err = schedule.InterpretAnswers(r, obs, n, sent, answers); err != nil {
			return err
		}
		repairs, err := schedule.CountRepairs(r, n, answers)
		if err != nil {
			return err
		}
		l.repairSpeed.add(time.Now(), repairs)
		doubts, err := schedule.CopiesToVerify(r, n, sent, answers)
		l.withMemory(func(m *nodememory.Memory) { m.AddDoubts(doubts...) })
		return err
	})
	if err != nil {
		return err
	}
	_, err = l.proposeAll(ctx, commands)
	return err
}
