package sim

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Fault is something that goes wrong, at a rate that the seed draws.
type Fault int

// The faults.
const (
	FaultDrop Fault = iota
	FaultDuplicate
	FaultDelay
	FaultCrash
	FaultCrashMidway
	FaultKill
	FaultVanish
	FaultRollback
	FaultRot
	FaultSync
	FaultElection
	FaultOldLeaderHeard
	FaultMeddling
	FaultRestore
	FaultRemove
	FaultAcceptLoss
	FaultClock
	FaultStall
	FaultClientCrash
	FaultLateOrders
	FaultRestoreSoon
	FaultEcho
	FaultDisk
	faultEnd
)

var faultNames = [faultEnd]string{
	"message lost", "message repeated", "message late", "node crash", "node crash midway", "node killed", "node vanished", "disk rolled back",
	"bytes rotten", "sync failed", "leader deposed", "old leader heard", "leader meddling",
	"metadata restored", "node removed", "loss accepted", "clock jumped",
	"client stalled", "client crashed", "orders of a lost future", "metadata restored soon", "a session asked again",
	"disk taken out",
}

// faultRates are the probabilities that a fault happens on one occasion. The seed
// multiplies each of them by 0, 1 or 2. An occasion is, for example, the sending of a
// message, or a call of causeFaults.
var faultRates = [faultEnd]float64{
	FaultDrop: 0.05, FaultDuplicate: 0.12, FaultDelay: 0.08, FaultCrash: 0.15, FaultCrashMidway: 0.02, FaultKill: 0.1, FaultVanish: 0.02,
	FaultRollback: 0.12, FaultRot: 0.08, FaultSync: 0.005, FaultElection: 0.2,
	FaultOldLeaderHeard: 0.3, FaultMeddling: 0.1, FaultRestore: 0.06, FaultRemove: 0.04,
	FaultAcceptLoss: 0.1, FaultClock: 0.3, FaultStall: 0.15, FaultClientCrash: 0.04, FaultLateOrders: 0.4, FaultRestoreSoon: 0.15, FaultEcho: 0.15,
	FaultDisk: 0.15,
}

// restlessRates are for a world in which the metadata is often restored and little else
// goes wrong. So blocks exist long enough to be in a backup.
var restlessRates = [faultEnd]float64{
	FaultDrop: 0.02, FaultDelay: 0.05, FaultStall: 0.1, FaultLateOrders: 0.8, FaultRestoreSoon: 0.8,
}

// frailRates are for a world with frequent bit rot, which readers report. Reports of lost copies arrive late or twice,
// when the block was already stored again.
var frailRates = [faultEnd]float64{
	FaultDrop: 0.02, FaultDuplicate: 0.5, FaultDelay: 0.15, FaultKill: 0.02, FaultRot: 0.5, FaultElection: 0.05, FaultOldLeaderHeard: 0.5,
}

// String names the fault.
func (f Fault) String() string {
	if f >= 0 && f < faultEnd {
		return faultNames[f]
	}
	return fmt.Sprintf("fault %d", int(f))
}

// happens reports whether fault f happens on this occasion, and counts it.
func (w *world) happens(f Fault) bool {
	if w.calm || w.rates[f] == 0 || !w.chance(w.rates[f]) {
		return false
	}
	w.cover.Faults[f]++
	return true
}

// causeFaults may cause a fault of a machine, an election and a jump of a clock. It runs
// again and again until the faults stop.
func (w *world) causeFaults() {
	if w.calm {
		return
	}
	w.after(w.shape.pace*int64(10+w.intN(60)), w.causeFaults)
	n := w.nodes[w.intN(len(w.nodes))]
	switch {
	case n.isUp() && w.happens(FaultCrash):
		n.crash("power cut")
	case n.isUp() && w.happens(FaultKill):
		n.kill()
	case !n.gone && w.happens(FaultVanish):
		n.vanish()
	case !n.gone && n.image != nil && w.happens(FaultRollback):
		n.rollBack()
	case !n.gone && w.happens(FaultRot):
		n.rotFile()
	case !n.gone && n.second != nil && w.happens(FaultDisk):
		n.loseDisk()
	case n.isUp() && w.chance(0.3):
		n.takeImage()
	}
	s := w.servers[w.intN(len(w.servers))]
	switch {
	case !s.right && w.happens(FaultElection):
		w.elect(s)
	case s.leading && !s.right && w.chance(0.3):
		s.stepDown()
	}
	if w.happens(FaultClock) {
		s.clock.jump(w)
	}
	w.runOperator()
}

// Cover counts what happened, in one run or in many.
type Cover struct {
	cover.Cover
	Faults [faultEnd]int
	// Stripes and Births (write-time stripes) are left out of Missing and String, because most worlds have none.
	Stripes cover.Stripes
	Births  cover.Births
	// Replacements counts the replacements after which no other node had gained slots. They are left out too.
	Replacements int
}

// Add adds the counts of another run.
func (c *Cover) Add(o Cover) {
	c.Cover.Add(o.Cover)
	c.Stripes.Add(o.Stripes)
	c.Births.Add(o.Births)
	c.Replacements += o.Replacements
	for i := range c.Faults {
		c.Faults[i] += o.Faults[i]
	}
}

// Missing lists the events and faults that never happened.
func (c *Cover) Missing() []string {
	out := c.Cover.Missing()
	for i, n := range c.Faults {
		if n == 0 {
			out = append(out, Fault(i).String())
		}
	}
	return out
}

// String returns a table of all counts.
func (c *Cover) String() string {
	text := c.Cover.String()
	for i, n := range c.Faults {
		text += fmt.Sprintf("  fault: %-25s %9d\n", Fault(i), n)
	}
	return text
}

// clock is the wall clock of one machine. It may jump, stand still or run backwards.
type clock struct {
	base, rate int64
}

func (c *clock) jump(w *world) {
	rates := []int64{1, 1, 0, -1, 50, -50}
	c.base += int64(w.intN(4_000_000)) - 2_000_000
	c.rate = rates[w.intN(len(rates))]
}

// epoch is added to every clock, so that no clock shows a negative time.
const epoch = 1_700_000_000_000

func (w *world) readClock(c *clock) int64 {
	if w.calm {
		// The clock is far ahead now, so that all postponed work is due.
		return epoch + 4_000_000_000 + w.now*1_000_000
	}
	return epoch + c.base + c.rate*w.now
}

// When the metadata is restored, earlier orders may still be in flight. They may reach a node before or after it has
// seen the new generation. Random delays rarely produce this race, so the network remembers the last batches with
// delete orders, and delivers some of them at just that time.

// lateBatch is a batch with delete orders on its way to the node at an address.
type lateBatch struct {
	address string
	orders  []*pb.Order
	deliver func()
}

// hasDeleteOf reports whether the batch has an order to delete the block h.
func (b lateBatch) hasDeleteOf(h protocol.Hash) bool {
	return containsOrder(b.orders, func(o *pb.Order) bool { return isDelete(o) && string(o.Hash) == string(h[:]) })
}

// lateBatches bounds the batches that the network remembers.
const lateBatches = 12

func isDelete(o *pb.Order) bool { return o.Kind == pb.OrderKind_ORDER_KIND_DELETE }

func (w *world) rememberBatch(b lateBatch) {
	w.late = append(w.late, b)
	w.late = w.late[max(0, len(w.late)-lateBatches):]
}

// deliverLostOrders is called after a restore of the metadata. It delivers some batches
// from before the restore after a random time, and keeps all of them for deliverGhosts.
func (w *world) deliverLostOrders() {
	w.holding, w.regretting = false, false
	w.ghosts = append(w.ghosts, w.late...)
	w.ghosts = w.ghosts[max(0, len(w.ghosts)-lateBatches):]
	for _, b := range w.late {
		if w.happens(FaultLateOrders) {
			w.after(w.shape.pace*int64(1+w.intN(600)), b.deliver)
		}
	}
	w.late = nil
}

// deliverGhosts delivers some stale batches from before a restore of the metadata. It is called when a node has just
// registered or first seen the new generation, and still has its old copies.
func (w *world) deliverGhosts(n *node) {
	mine := func(b lateBatch) bool { return b.address == n.address }
	for _, b := range w.ghosts {
		if mine(b) && w.happens(FaultLateOrders) {
			w.after(int64(1+w.intN(60))*w.shape.pace, b.deliver)
		}
	}
	if n.admitted == w.facts.cluster.Generation && n.met == n.admitted {
		w.ghosts = slices.DeleteFunc(w.ghosts, mine)
	}
}

// A delayed duplicate of the request that opened a client session may reopen the session after its end. Duplicates of
// the session's other requests then find it open. Random delays rarely produce this race, so the network remembers the
// requests of each client. Some time after the client has left the session, the network replays the opening request and
// the last ones.

// echoes bounds the requests that are repeated after the opening of the session.
const echoes = 3

// repeatSession repeats requests of a session that the client has left: first the one that
// opened the session, then the last ones.
func (w *world) repeatSession(asked []func() *record.Command) {
	if len(asked) < 2 || !w.happens(FaultEcho) {
		return
	}
	again := append(asked[:1:1], asked[max(1, len(asked)-echoes):]...)
	late := w.shape.pace * int64(1+w.intN(600))
	for _, request := range again {
		w.after(late, func() {
			if s := w.pickServer(); s.leading {
				s.propose(request(), func(*record.Result) {})
			}
		})
		late += w.shape.pace * int64(1+w.intN(30))
	}
}
