package state_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This is the part of the twin for nodes, layouts and sweeps. It does not compute the
// tables of a layout, which package placement tests. It computes what follows from them.

const (
	joining     = pb.NodeState_NODE_STATE_JOINING
	up          = pb.NodeState_NODE_STATE_UP
	down        = pb.NodeState_NODE_STATE_DOWN
	maintenance = pb.NodeState_NODE_STATE_MAINTENANCE
	draining    = pb.NodeState_NODE_STATE_DRAINING
	drained     = pb.NodeState_NODE_STATE_DRAINED
)

type twinSweep struct {
	state, cursor       string
	cause, node, layout uint64
	seen, marked        int
	walked              bool
}

type twinLayout struct {
	version uint64
	state   string
}

// isAway reports whether the node's copies do not count for placement.
func (w *twin) isAway(node uint32) bool {
	n := w.nodes[node]
	return w.isMember(node) && (n.away || n.state == draining || n.state == drained)
}

// wantedNodes returns the first R nodes in the hash's partition that are not away. From level 7 on, others follow.
func (w *twin) wantedNodes(hash string) (out []uint32) {
	redundancy := w.redundancyOf(w.blocks[hash])
	for _, newZone := range []bool{true, false} {
		for at, node := range w.places(hash, redundancy) {
			// Where zones count, spares in a zone without a copy come first.
			waits := newZone && w.quorumZones > 0 && at >= redundancy && w.countZones(append(out, node)) == w.countZones(out)
			if !w.isAway(node) && len(out) < redundancy && !waits && !slices.Contains(out, node) {
				out = append(out, node)
			}
		}
	}
	for w.level >= 7 && len(out) < redundancy {
		others := w.listFallbacks(hash, out)
		if len(others) == 0 {
			break
		}
		out = append(out, others[0])
	}
	return out
}

// listFallbacks lists the nodes that could be added to wanted, best first.
func (w *twin) listFallbacks(hash string, wanted []uint32) (others []uint32) {
	inZone := map[string]int{}
	for node, n := range w.nodes {
		if slices.Contains(wanted, node) {
			inZone[n.zone]++
		} else if w.isMember(node) && isPlaced(n.state) && !n.away {
			others = append(others, node)
		}
	}
	rank := func(node uint32) uint64 { return state.RankFallback(uint32(state.PartitionOf([]byte(hash))), node) }
	slices.SortFunc(others, func(x, y uint32) int {
		return cmp.Or(inZone[w.nodes[x].zone]-inZone[w.nodes[y].zone], cmp.Compare(rank(y), rank(x)))
	})
	return others
}

// wantedMark returns the mark that a live block should have: 0 if it is on the wanted
// nodes, otherwise one more than its number of copies that count. elsewhere reports whether
// it has a copy on a node that is not wanted.
func (w *twin) wantedMark(hash string) (mark int, elsewhere bool) {
	b, targets := w.blocks[hash], w.wantedNodes(hash)
	lacking, counting := false, 0
	for _, node := range targets {
		lacking = lacking || b.copies[node] == 0 && len(b.copies) > 0
	}
	for node := range b.copies {
		if w.isMember(node) && !w.isAway(node) {
			counting++
		}
		if w.isMember(node) && !w.nodes[node].away && !slices.Contains(targets, node) {
			elsewhere = true
		}
	}
	if !lacking && (!elsewhere || len(targets) < w.redundancyOf(b)) {
		return 0, elsewhere
	}
	return 1 + counting, elsewhere
}

// formerBlock is a block before a command. kept says that it was live or unreferenced.
type formerBlock struct {
	redundancy, copies int
	kept               bool
}

// updateMark updates the mark of a block that a command has changed.
func (w *twin) updateMark(hash string, had formerBlock) {
	b := w.blocks[hash]
	if b.refs == 0 {
		b.moving = 0
		return
	}
	mark, elsewhere := w.wantedMark(hash)
	onAway := false
	for node := range b.copies {
		onAway = onAway || w.isAway(node)
	}
	s := w.runningSweep()
	swept := s != nil && (s.walked || hash <= s.cursor)
	r := w.redundancyOf(b)
	surplus := len(b.copies) > r && (had.redundancy == 0 || r < had.redundancy || len(b.copies) > had.copies)
	newTargets := w.level >= 3 && had.kept && r != had.redundancy
	if b.moving > 0 || onAway || elsewhere && (swept || newTargets) || surplus || w.lacksZones(hash) {
		b.moving = mark
	}
}

func (w *twin) runningSweep() *twinSweep {
	if n := len(w.sweeps); n > 0 && w.sweeps[n-1].state == "RUNNING" {
		return w.sweeps[n-1]
	}
	return nil
}

func (w *twin) startSweep(cause, node uint64) {
	if s := w.runningSweep(); s != nil {
		s.state = "SUPERSEDED"
	}
	present := w.layouts[len(w.layouts)-1].version
	if len(w.blocks) == 0 {
		w.retireLayouts(present)
		return
	}
	w.sweeps = append(w.sweeps, &twinSweep{state: "RUNNING", cause: cause, node: node, layout: present})
}

func (w *twin) retireLayouts(version uint64) {
	for i := range w.layouts {
		if w.layouts[i].version < version {
			w.layouts[i].state = "retired"
		}
	}
}

// endWalkedSweep ends the running sweep if it has reached the last block and no block is
// marked.
func (w *twin) endWalkedSweep() {
	s := w.runningSweep()
	if s == nil || !s.walked {
		return
	}
	for _, b := range w.blocks {
		if b.moving > 0 {
			return
		}
	}
	s.state = "DONE"
	w.retireLayouts(s.layout)
}

// newLayout adds a layout. It keeps the one before only if there are blocks that may be
// placed by it.
func (w *twin) newLayout() {
	last := &w.layouts[len(w.layouts)-1]
	next := twinLayout{last.version + 1, "current"}
	if last.state = "moving"; len(w.blocks) == 0 {
		w.layouts = w.layouts[:len(w.layouts)-1]
	}
	w.layouts = append(w.layouts, next)
	w.layouts = w.layouts[max(0, len(w.layouts)-17):]
}

func (w *twin) runPlacementCommand(c *record.Command) string {
	switch body := c.Body.(type) {
	case *record.Command_ChangeLayout:
		return w.changeLayout(body.ChangeLayout)
	case *record.Command_SetNodeState:
		return w.setNodeState(body.SetNodeState)
	case *record.Command_SweepStep:
		return w.sweepStep(body.SweepStep)
	case *record.Command_MoveSettled:
		return w.recheckMarks(body.MoveSettled)
	case *record.Command_CancelSweep:
		return w.cancelSweep(body.CancelSweep)
	}
	return "?"
}

func isPlaced(s pb.NodeState) bool { return s == up || s == down || s == maintenance }

func (w *twin) changeLayout(q *record.ChangeLayout) string {
	if q.IfLayoutVersion != w.layouts[len(w.layouts)-1].version {
		return w.answerText(protocol.Changed)
	}
	after := map[uint32]pb.NodeState{}
	for node, n := range w.nodes {
		after[node] = n.state
	}
	drains := false
	for _, c := range q.Changes {
		if !w.isMember(c.Node) {
			return w.answerText(protocol.NotFound)
		}
		was := after[c.Node]
		allowed := true
		switch c.Kind {
		case pb.NodeChange_ADD:
			allowed, after[c.Node] = was == joining, up
		case pb.NodeChange_DRAIN:
			drains = true
			allowed, after[c.Node] = isPlaced(was), draining
		case pb.NodeChange_CANCEL_DRAIN:
			allowed, after[c.Node] = was == draining || was == drained, up
		}
		if !allowed {
			return w.answerText(protocol.PreconditionFailed)
		}
	}
	left := 0
	var placed []uint32
	for node, state := range after {
		if w.isMember(node) && isPlaced(state) {
			if placed = append(placed, node); !w.nodes[node].away {
				left++
			}
		}
	}
	if drains && left < w.highestRedundancy(w.numbersFor(placed).redundancy) {
		return w.answerText(protocol.PreconditionFailed)
	}
	if strings.Trim(string(q.TableDigest), "\x00") == "" {
		return w.answerText(protocol.Changed)
	}
	for node, n := range w.nodes {
		n.away = n.away && n.state == after[node]
		n.state = after[node]
	}
	for _, c := range q.Changes {
		if c.Kind == pb.NodeChange_ZONE {
			w.nodes[c.Node].zone = c.Zone
		}
	}
	w.takeVersion()
	w.newLayout()
	if len(q.Changes) == 0 {
		w.startSweep(4, 0)
	} else {
		w.startSweep(1, 0)
	}
	w.followNodes()
	if w.level >= 2 {
		w.addAuditLine(22, " %d changes", len(q.Changes))
	}
	return w.answerText(0)
}

// countHeld returns how many copies a node has, and how many deletes it must still
// acknowledge.
func (w *twin) countHeld(node uint32) (copies, owed int) {
	for _, b := range w.blocks {
		if b.copies[node] > 0 {
			copies++
		}
		if b.drops[node] > 0 {
			owed++
		}
		if slices.Contains(b.pending, node) {
			owed++
		}
	}
	return copies, owed
}

// checkStop checks whether a node may stop. No other node may be down, or have copies
// without being up, and every block must have enough copies without this node.
func (w *twin) checkStop(node uint32) protocol.Kind {
	for id, n := range w.nodes {
		if id != node && (n.state == down || n.state == maintenance) && !n.removed {
			return protocol.PreconditionFailed
		}
		if copies, _ := w.countHeld(id); id != node && n.state != up && !n.removed && copies > 0 {
			return protocol.PreconditionFailed
		}
	}
	for id, n := range w.nodes {
		if id != node && (!n.removed && n.due > 0 || n.removed && !n.cleaned) {
			return protocol.Unavailable
		}
	}
	if w.countCritical(node) > 0 {
		return protocol.PreconditionFailed
	}
	return 0
}

func (w *twin) setNodeState(q *record.SetNodeState) string {
	n := w.nodes[q.Node]
	if n == nil {
		return w.answerText(protocol.NotFound)
	}
	was := n.state
	if n.removed {
		was = pb.NodeState_NODE_STATE_REMOVED
	}
	if q.IfState != was || q.IfIncarnation != n.incarnation {
		return w.answerText(protocol.Changed)
	}
	kind := protocol.PreconditionFailed
	copies, owed := w.countHeld(q.Node)
	switch {
	case was == down && q.State == down && q.Away && !n.away:
		kind = 0
	case q.Away:
	case was == up && q.State == down, was == down && q.State == up, was == maintenance && q.State == up:
		kind = 0
	case was == draining && q.State == drained && copies+owed == 0:
		kind = 0
	case was == up && q.State == maintenance && q.AcceptRisk:
		kind = 0
	case was == up && q.State == maintenance:
		kind = w.checkStop(q.Node)
	}
	if kind != 0 {
		return w.answerText(kind)
	}
	w.takeVersion()
	before := n.away
	n.state, n.away = q.State, q.Away
	if q.State == maintenance && w.level >= 2 {
		w.addAuditLine(23, " node %d", q.Node)
	}
	if q.Away {
		w.startSweep(2, uint64(q.Node))
	} else if before {
		w.startSweep(3, uint64(q.Node))
	}
	return w.answerText(0)
}

func (w *twin) sweepStep(q *record.SweepStep) string {
	s := w.runningSweep()
	if s == nil || q.Sweep != uint64(len(w.sweeps)) || s.walked || s.cursor != string(q.Cursor) {
		return w.finishBatch(0, 1, false)
	}
	applied := 0
	for _, hash := range sortedKeys(w.blocks) {
		b := w.blocks[hash]
		if hash <= s.cursor {
			continue
		}
		if mark, _ := w.wantedMark(hash); b.refs > 0 && mark != b.moving {
			if applied == int(q.Count) {
				return w.finishBatch(applied, 0, true)
			}
			if applied++; b.moving == 0 {
				s.marked++
			}
			b.moving = mark
		}
		s.seen++
		s.cursor = hash
	}
	s.walked, s.cursor = true, ""
	return w.finishBatch(applied, 0, true)
}

func (w *twin) recheckMarks(q *record.MoveSettled) string {
	return w.applyItems(len(q.Hashes)/32, func(i int) bool {
		hash := string(q.Hashes[32*i : 32*i+32])
		b := w.blocks[hash]
		if b == nil || b.moving == 0 {
			return false
		}
		mark, _ := w.wantedMark(hash)
		changed := mark != b.moving
		b.moving = mark
		return changed
	})
}

func (w *twin) cancelSweep(q *record.CancelSweep) string {
	last := uint64(len(w.sweeps))
	switch {
	case q.Sweep == 0 || q.Sweep > last:
		return w.answerText(protocol.NotFound)
	case w.runningSweep() == nil || q.Sweep < last:
		return w.answerText(protocol.PreconditionFailed)
	}
	w.runningSweep().state = "CANCELED"
	w.takeVersion()
	return w.answerText(0)
}

func (w *twin) printPlacement(out *strings.Builder) {
	for i := len(w.sweeps) - 1; i >= max(0, len(w.sweeps)-33); i-- {
		s := w.sweeps[i]
		if i == len(w.sweeps)-33 && w.runningSweep() == nil {
			break
		}
		fmt.Fprintf(out, "sweep %d %s cause %d node %d layout %d at %x walked %v seen %d marked %d\n", i+1, s.state, s.cause, s.node, s.layout, s.cursor, s.walked, s.seen, s.marked)
	}
	for _, v := range slices.Backward(w.layouts) {
		fmt.Fprintf(out, "layout %d %s\n", v.version, v.state)
	}
	for node := range uint32(someNodes + 1) {
		fmt.Fprintf(out, "node %d may go: %v, while it responds %v\n", node, w.checkRemoval(node, false), w.checkRemoval(node, true))
	}
}
