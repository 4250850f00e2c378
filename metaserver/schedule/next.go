package schedule

import (
	"math"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// NextPlan plans the leader's next round of background work. It only reads r, and fails only if a read fails.
func NextPlan(r state.Reader, obs Observation) (Plan, error) {
	pic, err := readPlanningState(r)
	if err != nil {
		return Plan{}, err
	}
	obs.Limits = obs.Limits.withDefaults()
	p := &planner{planningState: pic, obs: obs}
	p.openBatches()
	for _, class := range []func(*planner) error{
		(*planner).planBackupOfAll, (*planner).planDeletes, (*planner).planTransfers, (*planner).flushLeftOver,
		(*planner).planCondemn, (*planner).planReap, (*planner).planCleaning,
	} {
		if err := class(p); err != nil {
			return Plan{}, err
		}
	}
	if p.failed != nil {
		return Plan{}, p.failed
	}
	p.plan.Commands = append(p.plan.Commands, p.takeCommands()...)
	p.closeBatches()
	return p.plan, nil
}

// planner holds the data of one call of NextPlan.
type planner struct {
	planningState
	stripeChanges
	obs     Observation
	plan    Plan
	batches []batch // in the order of obs.Nodes
	// actions counts the copies and shards that this plan orders, and the moves that it completes.
	actions int
	// shortOfSpace lists the nodes whose garbage does not wait for its grace period (space.go).
	shortOfSpace []uint32
	// leftOver has the hashes of the blocks that get copies in place of their erasure code.
	leftOver []byte
	// conversionTarget caches state.HighestConversionTarget.
	conversionTarget *uint32
}

// batch collects the work orders for one node. slots is how many the node accepts. Deletes and other orders each get at
// least half of the slots if they need them.
type batch struct {
	node    *Node
	slots   int
	orders  []*pb.Order
	deletes []*pb.Order
	// descriptors counts the orders that carry a stripe descriptor.
	descriptors int
}

// openBatches creates a batch of work orders for each node, and sets how many orders each reachable node may get.
func (p *planner) openBatches() {
	most := OrdersPerNode(p.cluster)
	p.batches = make([]batch, len(p.obs.Nodes))
	for i := range p.obs.Nodes {
		b := &p.batches[i]
		b.node = &p.obs.Nodes[i]
		if b.node.Reachable && p.isMember(uint32(b.node.ID)) {
			b.slots = max(0, min(b.node.FreeSlots, most))
		}
	}
}

// OrdersPerNode returns how many orders a node gets at once, by the settings.
func OrdersPerNode(c *record.Cluster) int {
	if n := c.GetSettings().GetOrdersPerNode(); n > 0 {
		return int(n) // at most state.MaxOrdersPerNode
	}
	return DefaultOrdersPerNode
}

// batchFor returns a node's batch, or nil if the node is unknown.
func (p *planner) batchFor(id uint32) *batch {
	if at, found := p.obs.findNode(id); found && at < len(p.batches) {
		return &p.batches[at]
	}
	return nil
}

// copySlots returns how many copy orders the node may get: all of its capacity that deletes do not need, and at least
// half.
func (b *batch) copySlots(chance uint64) int {
	if b.slots == 1 && len(b.deletes) > 0 {
		return int(chance & 1)
	}
	return b.slots - min(len(b.deletes), b.slots/2)
}

// closeBatches merges each node's deletes with its other work orders, numbers them, and adds them to the plan.
func (p *planner) closeBatches() {
	for i := range p.batches {
		b := &p.batches[i]
		all := append(b.orders, b.deletes[:min(len(b.deletes), b.slots-len(b.orders))]...)
		if len(all) == 0 {
			continue
		}
		numberOrders(all)
		p.plan.Orders = append(p.plan.Orders, NodeOrders{Node: b.node.ID, Address: b.node.Address, Orders: all})
	}
}

// numberOrders gives the orders of one batch their ids.
func numberOrders(orders []*pb.Order) {
	for i, o := range orders {
		o.Id = uint64(i + 1)
	}
}

// addWaiting adds to the count of work that cannot be done now for the reason why.
func (p *planner) addWaiting(class, lane uint32, count int, why string) {
	p.addReason(class, lane, count, reason{text: why})
}

func (p *planner) addReason(class, lane uint32, count int, why reason) {
	if count == 0 {
		return
	}
	for i := range p.plan.Waiting {
		if w := &p.plan.Waiting[i]; w.Class == class && w.Lane == lane && w.Why == why.text {
			w.Count += count
			return
		}
	}
	if len(p.plan.Waiting) < maxReasons {
		p.plan.Waiting = append(p.plan.Waiting, Waiting{
			Class: class, Lane: lane, Count: count, Why: why.text, LacksSpace: why.lacksSpace, LacksSlots: why.lacksSlots,
		})
	}
}

// addCommand adds a command to the plan.
func (p *planner) addCommand(c *record.Command) { p.plan.Commands = append(p.plan.Commands, c) }

// noteNextDue handles the items of a work queue that are not due yet. w is the first of them, right after position
// from. noteNextDue records when w is due, and reports w and all later items as waiting.
func (p *planner) noteNextDue(w state.DueWork, from state.Place) error {
	p.noteDue(w)
	rows, err := state.ListDueWork(p.r, w.Class, w.Lane, math.MaxInt64, from, p.obs.Limits.Count)
	why := "another try, the first in " + p.waitText(w) + " after " + protocol.Kind(w.Cause).String()
	if w.Class == state.ClassCondemn && w.Attempts == 0 {
		why = "their grace period to end, the first in " + p.waitText(w)
	}
	p.addWaiting(w.Class, w.Lane, len(rows), why)
	return err
}

// noteDue lowers the plan's next wake-up time to when the work item w becomes due.
func (p *planner) noteDue(w state.DueWork) { p.noteDueIn(p.timeUntilDue(w)) }

func (p *planner) noteDueIn(waitMs int64) {
	if due := state.AddWait(p.obs.NowUnixMs, uint64(waitMs)); p.plan.NextDueUnixMs == 0 || due < p.plan.NextDueUnixMs {
		p.plan.NextDueUnixMs = due
	}
}

// waitText formats the time until the work item w is due.
func (p *planner) waitText(w state.DueWork) string {
	const longest = int64(math.MaxInt64 / time.Millisecond)
	return (time.Duration(min(p.timeUntilDue(w), longest)) * time.Millisecond).Round(time.Second / 10).String()
}

// verdict is the outcome of planning one item of a background work queue.
type verdict int

const (
	// acted means that the work item is covered by an order to a node, either in this plan or already in flight.
	acted verdict = iota
	// blocked means that the work item cannot proceed now, though later items in its queue may.
	blocked
	// full means that this plan can take no more items from this work queue.
	full
	// busy means that the work item needs nodes that accept no more orders in this plan. The other items of its hash
	// partition need the same nodes.
	busy
	// busyPiece means that a shard's move waits for a busy node. Shards are not placed by their hash, so other work
	// items of the same hash partition may still proceed.
	busyPiece
)

// addOutcome merges the verdict of one order to a node into row, the verdict of the whole work item. ifFull is the
// verdict to use if that node accepts no more orders.
func addOutcome(row, order, ifFull verdict) verdict {
	switch {
	case row == acted || order == acted:
		return acted
	case order == full:
		return ifFull
	}
	return row
}

// scanLanes passes the due items of every work queue (lane) of a work class to fn. If why returns a reason for a queue,
// scanLanes skips it and reports its items as waiting for that reason.
func (p *planner) scanLanes(class uint32, why func(lane uint32) string, fn func(w state.DueWork) (verdict, error)) error {
	lanes, err := state.ListLanes(p.r, class)
	if err != nil {
		return err
	}
	for _, lane := range lanes {
		if err := p.scanLaneUnless(why(lane), class, lane, fn); err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) scanLaneUnless(why string, class, lane uint32, fn func(w state.DueWork) (verdict, error)) error {
	if why != "" {
		return p.addWaitingLane(class, lane, why)
	}
	if p.countBacklog(class) > uint64(p.obs.Limits.Scan) {
		return p.scanBacklog(class, lane, fn)
	}
	return p.scanLane(class, lane, fn)
}

// whyPaused returns a callback for scanLanes that skips all work queues of a class while that class of work is paused.
func (p *planner) whyPaused(class uint32) func(lane uint32) string {
	why := ""
	if p.isPaused(class) {
		why = "the class is paused"
	}
	return func(uint32) string { return why }
}

// scanLane passes the due items of a work queue (lane) to fn, never-failed items first. It stops when fn returns full,
// or when Limits.Scan items were blocked or busy, and then stores a cursor for the next plan. It also checks one batch
// of postponed items, because a leader whose clock was ahead may have postponed some for too long.
func (p *planner) scanLane(class, lane uint32, fn func(w state.DueWork) (verdict, error)) error {
	from, idle, early := p.obs.cursor(class, lane), 0, 0
pages:
	for page := firstScanPage; ; page = scanPage {
		rows, err := state.ListDueWork(p.r, class, lane, math.MaxInt64, from, page)
		if err != nil {
			return err
		}
		for _, w := range rows {
			if p.mustWait(w) && !p.canSkipGrace(w) {
				if early == 0 {
					if err := p.noteNextDue(w, from); err != nil {
						return err
					}
				}
				from = state.Place{DueUnixMs: w.DueUnixMs, Hash: w.Hash}
				if w.DueUnixMs > p.latestDue(class, w.Attempts) {
					return nil // later rows were scheduled with another grace period, too, and wait as long as this one
				}
				if early++; early == scanPage {
					// Skip the remaining postponed work items. Any items after them have impossibly late due times, set
					// by a clock that was ahead, and are treated as due now.
					from = state.Place{DueUnixMs: p.latestDue(class, math.MaxUint32), Hash: LastHash()}
					continue pages
				}
				continue
			}
			v, err := fn(w)
			if err != nil {
				return err
			}
			if v == full {
				p.keepCursor(class, lane)
				return nil
			}
			from = state.Place{DueUnixMs: w.DueUnixMs, Hash: w.Hash}
			if v != acted {
				idle++
			}
			if idle >= p.obs.Limits.Scan {
				p.plan.Cursors = append(p.plan.Cursors, Cursor{class, lane, from})
				return nil
			}
		}
		if len(rows) < page {
			return nil
		}
	}
}

// canSkipGrace reports whether an unreferenced block may be marked for deletion before its grace period has expired.
// This is allowed while a node is short of space: free space then matters more than the chance that a later upload
// deduplicates against the block.
func (p *planner) canSkipGrace(w state.DueWork) bool {
	return w.Class == state.ClassCondemn && w.Attempts == 0 && len(p.shortOfSpace) > 0
}

func isFullAndReachable(n Node) bool { return n.Full && n.Reachable }

// mustWait reports whether a work item is not due yet.
func (p *planner) mustWait(w state.DueWork) bool { return p.timeUntilDue(w) > 0 }

// timeUntilDue returns how many milliseconds a work item still has to wait, or 0 if it is due.
func (p *planner) timeUntilDue(w state.DueWork) int64 {
	if wait, counted := state.CodingWaitMs(p.cluster, w.Class, w.Lane); counted && w.DueUnixMs > 0 {
		return max(state.AddWait(w.DueUnixMs, wait)-p.elapsed(), 0)
	}
	if p.usesElapsedTime(w.Class) {
		return state.GraceLeft(p.cluster, w.DueUnixMs, p.elapsed())
	}
	if w.DueUnixMs > p.latestDue(w.Class, w.Attempts) {
		return 0
	}
	return max(w.DueUnixMs-max(p.obs.NowUnixMs, 0), 0)
}

// usesElapsedTime reports whether the due times of a work class use the cluster's monotonic elapsed-time counter
// instead of a wall clock. All time-based deletion uses that counter.
func (p *planner) usesElapsedTime(class uint32) bool {
	return class == state.ClassCondemn && p.cluster.GetSettings().GetFeatureLevel() >= 2
}

// elapsed returns the cluster's monotonic elapsed-time counter in milliseconds: the leader's current value, or the
// replicated one if that is higher.
func (p *planner) elapsed() int64 { return max(p.obs.ElapsedMs, int64(p.cluster.GetElapsedMs())) }

// latestDue returns the latest plausible due time for a work item with this many failed attempts. A later time was
// written by a leader whose clock was ahead, so such an item is due now. Clock skew below MaxSkewMs shortens no wait.
func (p *planner) latestDue(class, attempts uint32) int64 {
	grace := p.cluster.GetSettings().GetGraceMs()
	switch {
	case p.usesElapsedTime(class):
		return state.AddWait(p.elapsed(), grace)
	case class == state.ClassCondemn:
		return state.AddWait(state.AddWait(p.obs.NowUnixMs, grace), MaxSkewMs)
	case attempts > 0:
		return state.AddWait(p.obs.NowUnixMs, uint64(longestBackoff(attempts-1)+MaxSkewMs))
	}
	return state.AddWait(p.obs.NowUnixMs, MaxSkewMs)
}

// MaxSkewMs is how many milliseconds the clocks of two leaders may differ before one leader
// shortens the waits that the other has set.
const MaxSkewMs = 60_000

// keepCursor makes the next plan start reading the work queue at the same position as this plan did.
func (p *planner) keepCursor(class, lane uint32) {
	if from := p.obs.cursor(class, lane); from != (state.Place{}) {
		p.plan.Cursors = append(p.plan.Cursors, Cursor{class, lane, from})
	}
}

// scanPage is how many work queue items are read at a time. The first read is short, because most nodes are busy and
// the scan then stops early.
const (
	firstScanPage = 4
	scanPage      = 256
)

// countLane counts the items of a work queue, due or not, up to Limits.Count.
func (p *planner) countLane(class, lane uint32) (int, error) {
	rows, err := state.ListDueWork(p.r, class, lane, math.MaxInt64, state.Place{}, p.obs.Limits.Count)
	return len(rows), err
}

// addWaitingLane reports all items of a work queue as waiting for the reason why.
func (p *planner) addWaitingLane(class, lane uint32, why string) error {
	count, err := p.countLane(class, lane)
	p.addWaiting(class, lane, count, why)
	return err
}

// rotate moves the first n items of a list to its end; n may exceed the length.
func rotate[T any](list []T, n uint64) []T {
	if len(list) < 2 {
		return list
	}
	at := int(n % uint64(len(list)))
	return slices.Concat(list[at:], list[:at])
}

// scramble mixes the bits of a number. It is the finalizer of SplitMix64 (Steele, Lea,
// Flood: Fast splittable pseudorandom number generators, 2014).
func scramble(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func seedOf(h protocol.Hash) uint64 {
	var n uint64
	for _, b := range h[:8] {
		n = n<<8 | uint64(b)
	}
	return n
}

// LastHash returns the highest possible hash.
func LastHash() (h protocol.Hash) {
	for i := range h {
		h[i] = 0xff
	}
	return h
}
