package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// readInventories reads the inventories of all nodes, each when it is due
// (nodememory.BeginWalk).
func (l *leading) readInventories(ctx context.Context) {
	var walking sync.WaitGroup
	defer walking.Wait()
	// Suspect nodes have a pass of their own, because it makes no pauses.
	routine, urgent := l.startPass(ctx, &walking), l.startPass(ctx, &walking)
	start := func(w *nodememory.Walk, shared bool) {
		switch {
		case !shared:
			walking.Go(func() { l.advanceInventory(ctx, w) })
		case w.IsSuspect():
			urgent.join(ctx, w)
		default:
			routine.join(ctx, w)
		}
	}
	for {
		l.logFailure(ctx, "inventories", l.startWalks(ctx, start))
		if !sleep.For(ctx, l.cfg.Timing.RoundTick) {
			return
		}
	}
}

func (l *leading) startWalks(ctx context.Context, start func(w *nodememory.Walk, shared bool)) error {
	return l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		nodes, err := state.Nodes(r)
		// Nothing is gained by sharing the only section.
		shared := cluster.GetCounters().GetCountedCopies() > uint64(schedule.SectionSize(nodes, l.cfg.Timing.WalkSection))
		for i, n := range nodes {
			if !state.IsMember(n) {
				continue
			}
			var w *nodememory.Walk
			l.withMemory(func(m *nodememory.Memory) {
				w = m.BeginWalk(time.Now(), protocol.NodeID(i+1), n, cluster)
			})
			if w != nil {
				start(w, shared)
			}
		}
		return err
	})
}

// advanceInventory reads an inventory until the walk leaves its section, or ends. It reports whether the walk goes on.
func (l *leading) advanceInventory(ctx context.Context, w *nodememory.Walk) bool {
	more, err := l.readPages(ctx, w)
	if !more {
		l.endWalk(ctx, w, err)
	}
	return more
}

// endWalk ends an inventory. When every copy that the records count on a suspect node was
// confirmed, it proposes to trust the node again.
func (l *leading) endWalk(ctx context.Context, w *nodememory.Walk, err error) {
	l.logFailure(ctx, "inventory of node "+w.Node.String(), err)
	if c := w.TrustCommand(); c != nil && err == nil {
		_, failed := l.propose(ctx, c)
		if failed == nil {
			l.cfg.Logger.Info("inventory taken", "node", w.Node)
		}
		l.logFailure(ctx, "inventory taken", failed)
	}
	l.withMemory(func(m *nodememory.Memory) { m.EndWalk(time.Now(), w, err) })
	l.StartRound()
}

// readPages reads one page after the other until the walk is done or outdated. If it leaves its
// section before, more is true.
func (l *leading) readPages(ctx context.Context, w *nodememory.Walk) (more bool, err error) {
	hadSection := w.IsWithinSection()
	for {
		n, err := l.nodeRow(ctx, w.Node)
		if err != nil || n == nil || w.IsOutdated(n) {
			return false, err
		}
		begun := time.Now()
		if err := l.readPage(ctx, w, n.Address); err != nil || w.IsDone() {
			return false, err
		}
		pause := l.cfg.Timing.WalkPause
		if w.IsWithinSection() {
			// The node rests during the sections in which it has few files.
			pause = min(pause, time.Since(begun))
		}
		if !w.IsSuspect() && !sleep.For(ctx, pause) {
			return false, ctx.Err()
		}
		if hadSection && !w.IsWithinSection() {
			return true, nil
		}
	}
}

// nodeRow returns a node's row; nil if the node is no longer a member.
func (l *leading) nodeRow(ctx context.Context, id protocol.NodeID) (n *record.Node, err error) {
	err = l.readState(ctx, func(r state.Reader) error {
		row, err := state.FindNode(r, id)
		if state.IsMember(row) {
			n = row
		}
		return err
	})
	return n, err
}

// readPage reads one page, compares it with the records, and waits until the resulting
// commands and orders are done.
func (l *leading) readPage(ctx context.Context, w *nodememory.Walk, addr string) error {
	page, err := l.cfg.Nodes.ReadInventoryPage(ctx, addr, w.From())
	if err != nil {
		return err
	}
	var out schedule.Walk
	var generation uint32
	err = l.readState(ctx, func(r state.Reader) error {
		obs, err := l.observe(r)
		if err == nil {
			generation = obs.Generation
			out, err = w.JudgePage(r, obs, page)
		}
		return err
	})
	if err != nil {
		return err
	}
	l.metrics.strays.Add(float64(out.Strays))
	if _, err := l.proposeAll(ctx, out.Commands); err != nil {
		return err
	}
	l.withMemory(func(m *nodememory.Memory) {
		for _, batch := range out.Elsewhere {
			m.GiveErrands(batch.Node, batch.Orders, generation, nil)
		}
	})
	return l.runErrands(ctx, w.Node, out.Orders, generation)
}

// runErrands makes a node carry out orders, and waits until they have ended.
func (l *leading) runErrands(ctx context.Context, id protocol.NodeID, orders []*pb.Order, generation uint32) error {
	ended := make(chan struct{})
	l.withMemory(func(m *nodememory.Memory) { m.GiveErrands(id, orders, generation, func() { close(ended) }) })
	l.StartRound()
	for {
		select {
		case <-ended:
			return nil
		default:
		}
		reachable := true
		l.withMemory(func(m *nodememory.Memory) {
			if reachable = m.IsReachable(id); !reachable {
				m.EndErrands(id)
			}
		})
		if !reachable {
			return protocol.Errorf(protocol.Unavailable, "node %s does not respond", id)
		}
		if !sleep.OrWake(ctx, l.cfg.Timing.RoundTick, ended) {
			return ctx.Err()
		}
	}
}
