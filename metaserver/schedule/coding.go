package schedule

import (
	"math"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Limits on stripes that are still being built. Their blocks keep their replicas in addition to the parity until a
// metadata backup includes the stripe, so they temporarily take extra space.
const (
	// maxIncomplete bounds the stripes under construction that still lack shards.
	maxIncomplete = 1024
	// At most maxForming stripes may be under construction, or one per formingShare live blocks if that is more.
	maxForming   = 100_000
	formingShare = 100
)

// coder groups the blocks of one plan into stripes.
type coder struct {
	*planner
	pools []*pool
	// whyNoParityOrder is the reason why this plan starts no new stripes; empty if it may.
	whyNoParityOrder string
	// overdue are stripes to be replaced whose blocks have timed out waiting for a new stripe to fill.
	overdue []overdueStripe
}

// overdueStripe is a stripe whose live blocks have waited too long for a replacement stripe. They fall back to
// replication, unless one of their candidate pools fills a stripe in this plan, in which case they may be next.
type overdueStripe struct {
	id    uint64
	pools []*pool
}

// pool collects candidate blocks from one erasure coding work queue (lane), until it has the k data blocks of a stripe.
type pool struct {
	lane    uint32
	members []member
	// filled is set once the pool has collected a full stripe's data blocks in this plan.
	filled bool
}

// member is a candidate block for a new stripe.
type member struct {
	hash protocol.Hash
	row  *record.Block
	// since is when the block was queued for erasure coding, on the cluster's elapsed-time counter. It is not set if
	// the block comes from a stripe that is being replaced.
	since    int64
	replaces bool
}

// planCoding begins, seals, replaces and dissolves stripes.
func (p *planner) planCoding() error {
	switch {
	case len(p.cluster.GetCodes()) == 0:
		return nil
	case p.obs.SkipsCoding:
		for _, c := range p.obs.Cursors {
			if c.Class == state.ClassCode || c.Class == state.ClassRecode || c.Class == state.ClassSeal {
				p.plan.Cursors = append(p.plan.Cursors, c)
			}
		}
		return nil
	}
	p.plan.Coding = true
	c := &coder{planner: p}
	for _, step := range []func() error{p.planSeals, c.checkParityOrders, c.planRecodes, c.planCodes} {
		if err := step(); err != nil {
			return err
		}
	}
	for _, s := range c.overdue {
		if !slices.ContainsFunc(s.pools, func(p *pool) bool { return p.filled }) {
			addStripe(&p.ends, s.id)
		}
	}
	return nil
}

// checkParityOrders finds out whether more stripes may be begun.
func (c *coder) checkParityOrders() error {
	incomplete, err := state.ListDueWork(c.r, state.ClassSeal, state.SealLacking, math.MaxInt64, state.Place{}, maxIncomplete)
	switch {
	case c.isPaused(state.ClassCode):
		c.whyNoParityOrder = "erasure coding is paused"
	case len(incomplete) == maxIncomplete || c.hasTooManyForming():
		c.whyNoParityOrder = "the stripes that are forming to be sealed"
	}
	return err
}

func (p *planningState) hasTooManyForming() bool {
	n := p.cluster.GetCounters()
	return n.GetFormingStripes() >= max(maxForming, n.GetLiveBlocks()/formingShare)
}

// planCodes groups the blocks that are due for erasure coding into stripes. It starts at a random work queue (lane).
func (c *coder) planCodes() error {
	lanes, err := state.ListLanes(c.r, state.ClassCode)
	if err != nil {
		return err
	}
	for _, lane := range rotate(lanes, c.obs.Chance) {
		if c.whyNoParityOrder == "" {
			err = c.groupLane(lane)
		} else {
			var count int
			count, err = c.countLane(state.ClassCode, lane)
			c.addWaiting(state.ClassCode, 0, count, c.whyNoParityOrder)
		}
		if err != nil {
			return err
		}
	}
	return c.failed
}

// groupLane groups the due blocks of one work queue (lane) into stripes of k data blocks, in commit order. The
// remainder stays replicated (leaveOver), unless newer blocks can complete its stripe. Those may be deleted before they
// are due, so the remainder waits for only one extra coding delay. Queues are never mixed: each leaves at most k-1
// blocks replicated, however large the cluster is.
func (c *coder) groupLane(lane uint32) error {
	code, _ := state.SplitCodeLane(lane)
	ripe, fits := c.ripeUpto(state.ClassCode, lane), c.layoutFits(code)
	passed := 0
	complete, err := c.scanUpto(state.ClassCode, lane, ripe, c.obs.Limits.Scan, func(w state.DueWork) verdict {
		if c.obs.hasComputedParity(w.Hash) {
			return acted
		}
		b, found, err := state.BlockRow(c.r, w.Hash)
		if c.noteError(err); !found {
			return blocked
		}
		if state.BlockCode(b) == 0 { // other objects want it as copies
			return c.leaveOver(w.Hash, b)
		}
		if !fits {
			return c.waitForLayout(code, w.Hash, b)
		}
		if len(c.sourcesOf(&c.obs, b, 0, 0)) == 0 {
			c.addWaiting(state.ClassCode, 0, 1, "no node that holds them responds")
			return blocked
		}
		switch v := c.offer(lane, member{hash: w.Hash, row: b, since: w.DueUnixMs}); {
		case v == full && passed < len(c.obs.Nodes) && c.cluster.GetCounters().GetWaitingBlocks() > uint64(c.obs.Limits.Scan):
			passed++ // the next group has other nodes
		case v != acted:
			return full
		}
		return acted
	})
	if err != nil || !complete || passed > 0 {
		return err
	}
	younger, err := c.listYounger(state.ClassCode, lane, ripe, code.Data())
	c.addWaiting(state.ClassCode, 0, min(len(younger), c.obs.Limits.Count), "the time of --code-after to pass, or another try")
	rest := c.poolOf(lane).members
	for _, m := range rest {
		waitedTwice := m.since > 0 && m.since <= c.ripeAt(ripe, state.ClassCode, lane)
		if !m.replaces && (len(rest)+len(younger) < code.Data() || waitedTwice) {
			c.leaveOver(m.hash, m.row)
		}
	}
	return err
}

// waitForLayout falls back to replication for a block whose erasure code needs more nodes or zones than the layout has.
// A block that relies on a stripe of another code keeps that stripe. The copies may be unnecessary in an hour, so few
// are requested at a time, and none while a node is full.
func (c *coder) waitForLayout(code protocol.Code, h protocol.Hash, b *record.Block) verdict {
	c.addWaiting(state.ClassCode, 0, 1, c.whyLayoutDoesNotFit(code))
	switch {
	case c.cluster.GetCounters().GetUnderReplicatedBlocks() >= uint64(c.obs.Limits.Marked) || slices.ContainsFunc(c.obs.Nodes, respondsWithoutSpace):
		return full
	case state.IsCoded(b):
		return blocked
	}
	return c.leaveOver(h, b)
}

// leaveOver marks a block without a stripe for replication, with as many copies as match the redundancy of its erasure
// code. It returns blocked if the block is already marked.
func (p *planner) leaveOver(h protocol.Hash, b *record.Block) verdict {
	switch {
	case b.LeftOver:
		return blocked
	case len(p.leftOver) >= maxCommands*p.obs.Limits.Batch*protocol.HashSize:
		return full
	}
	p.leftOver = append(p.leftOver, h[:]...)
	return acted
}

func (p *planner) flushLeftOver() error {
	for _, hashes := range p.splitHashes(p.leftOver) {
		p.addCommand(&record.Command{Body: &record.Command_LeaveOver{LeaveOver: &record.LeaveOver{Hashes: hashes}}})
	}
	return nil
}

func (c *coder) poolOf(lane uint32) *pool {
	at := slices.IndexFunc(c.pools, func(p *pool) bool { return p.lane == lane })
	if at < 0 {
		at, c.pools = len(c.pools), append(c.pools, &pool{lane: lane})
	}
	return c.pools[at]
}

// offer adds a block to the stripe candidates of its work queue (lane). Once they fill a stripe, it orders a node to
// compute the parity, and returns the verdict of that order.
func (c *coder) offer(lane uint32, m member) verdict {
	code, _ := state.SplitCodeLane(lane)
	pool := c.poolOf(lane)
	if slices.ContainsFunc(pool.members, func(other member) bool { return other.hash == m.hash }) {
		return acted
	}
	if pool.members = append(pool.members, m); len(pool.members) < code.Data() {
		return acted
	}
	group := pool.members
	pool.members, pool.filled = nil, true
	v := c.orderParity(code, group)
	if v == blocked {
		c.addReason(state.ClassCode, 0, len(group), c.whyNoPartition(code, replacesStripe(group)))
	}
	return v
}

// ripeAt returns the cutoff for an erasure coding work queue, on the cluster's elapsed-time counter: items queued at or
// before it have waited long enough.
func (p *planningState) ripeAt(elapsed int64, class, lane uint32) int64 {
	wait, _ := state.CodingWaitMs(p.cluster, class, lane)
	return max(elapsed-state.AddWait(0, wait), 0)
}

func (p *planner) ripeUpto(class, lane uint32) int64 { return p.ripeAt(p.elapsed(), class, lane) }

// scanUpto is like scanLane, for a work queue sorted by enqueue time. It calls fn for the items queued up to the cutoff
// due, and stops after limit of them were blocked. complete is true if it reached the last such item.
func (p *planner) scanUpto(class, lane uint32, due int64, limit int, fn func(state.DueWork) verdict) (complete bool, err error) {
	const page = 2 * protocol.MaxDataBlocks
	from := p.obs.cursor(class, lane)
	if from.DueUnixMs > due {
		from = state.Place{}
	}
	for {
		rows, err := state.ListDueWork(p.r, class, lane, due, from, page)
		if err != nil {
			return false, err
		}
		for _, w := range rows {
			from = state.Place{DueUnixMs: w.DueUnixMs, Hash: w.Hash}
			switch fn(w) {
			case full:
				p.keepCursor(class, lane)
				return false, p.failed
			case blocked:
				if limit--; limit == 0 {
					p.plan.Cursors = append(p.plan.Cursors, Cursor{class, lane, from})
					return false, p.failed
				}
			}
		}
		if len(rows) < page {
			return true, p.failed
		}
	}
}

// listYounger lists the first work items queued after the cutoff due, at least count if that many exist, and records
// when they become due.
func (p *planner) listYounger(class, lane uint32, due int64, count int) ([]state.DueWork, error) {
	rows, err := state.ListDueWork(p.r, class, lane, math.MaxInt64, state.Place{DueUnixMs: due, Hash: LastHash()}, max(count, p.obs.Limits.Count))
	if len(rows) > 0 {
		p.noteDue(rows[0])
	}
	return rows, err
}
