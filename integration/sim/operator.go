package sim

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// runOperator lets the operator do one random thing.
func (w *world) runOperator() {
	s := w.leader()
	if s == nil {
		return
	}
	id := uint32(1 + w.intN(len(w.facts.members)))
	host := w.facts.hostOf(id)
	gone := host != nil && host.gone
	switch {
	case !w.regretting && (w.chance(0.05) || w.restless && w.chance(0.3)):
		if w.happens(FaultRestoreSoon) {
			w.restoreSoon(s)
		} else {
			w.log.keepBackup()
		}
	case w.log.backup != nil && w.happens(FaultRestore):
		w.restoreMetadata()
	case gone && w.chance(0.1) || w.happens(FaultRemove):
		q := &record.RemoveNode{Node: id, AcceptLoss: w.happens(FaultAcceptLoss)}
		s.propose(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: q}}, nil)
	case w.chance(0.1):
		class := uint32(1 + w.intN(5))
		s.propose(&record.Command{Body: &record.Command_RetryNow{RetryNow: &record.RetryNow{Class: class, Limit: 10}}}, nil)
	case w.chance(0.2):
		if !w.shape.strands || w.chance(0.2) {
			w.resumeWork(s)
		}
		if w.opt.Stripes {
			w.restartRemovedNodes()
		}
		w.addMissingNodes(0)
	default:
		w.placeJoining(s)
	}
	if w.opt.Replaces && w.chance(0.2) {
		w.replaceNode(s, id)
	}
	if w.shape.strands {
		w.holdDeletes(s)
		w.storeSurplus()
		if w.chance(0.1) {
			w.strandBlock()
		}
	}
	if w.shape.moves && w.disturbs(0.4) {
		w.pickServer().changePlacement()
	}
	if w.shape.changes && w.chance(0.15) {
		s.changeRedundancy()
	}
}

// restoreSoon makes a backup, deletes and condemns everything after it, and restores the
// backup while the delete orders are on their way. In half of the cases it also deletes
// everything before the backup. Then the restored metadata does not know the blocks that
// were stored after it.
func (w *world) restoreSoon(s *server) {
	w.regretting = true
	at := int64(0)
	later := func(most int, fn func()) {
		at += w.shape.pace * int64(1+w.intN(most))
		w.after(at, w.sameEpoch(func() {
			if !w.calm {
				fn()
			}
		}))
	}
	clear := func() {
		later(60, func() {
			for _, bucket := range w.shape.buckets {
				w.deleteAll(s, bucket)
			}
		})
		later(120, func() { w.condemnAll(s) })
	}
	if w.chance(0.5) {
		clear()
	}
	later(20, func() {
		w.log.keepBackup()
		w.holding = w.chance(0.7)
	})
	later(250, func() {})
	clear()
	clear()
	later(150, w.restoreMetadata)
}

// restoreMetadata restores the metadata from the backup. Clients that have stored blocks
// and not committed them yet go on as if nothing had happened.
func (w *world) restoreMetadata() {
	w.log.restore()
	w.restartAll()
	for _, c := range w.clients {
		for range 3 {
			w.after(w.shape.pace*int64(1+w.intN(120)), c.ifAlive(c.commitOldClaims))
		}
	}
}

// condemnAll marks all blocks for deletion without waiting for their grace period, because safety does not depend on
// that period.
func (w *world) condemnAll(s *server) {
	q := &record.Condemn{}
	for _, b := range w.blocks {
		q.Hashes = append(q.Hashes, b.hash[:]...)
	}
	s.propose(&record.Command{Body: &record.Command_Condemn{Condemn: q}}, nil)
}

// deleteAll deletes every object of a bucket that the server sees.
func (w *world) deleteAll(s *server, bucket string) {
	list, err := state.ListObjects(s.table, &pb.ListRequest{Bucket: bucket, Limit: 100})
	if err != nil {
		w.fail("state", "list: %v", err)
		return
	}
	q := &pb.DeleteRequest{Bucket: bucket}
	for _, o := range list.Objects {
		q.Items = append(q.Items, &pb.DeleteItem{Name: o.Name})
	}
	if len(q.Items) > 0 {
		s.propose(&record.Command{Body: &record.Command_Delete{Delete: q}}, nil)
	}
}

// restartAll restarts every node some time after a restore of the metadata, which does not
// know the present incarnations of the nodes.
func (w *world) restartAll() {
	for _, n := range w.nodes {
		starts := n.starts
		w.after(int64(1+w.intN(400))*w.shape.pace, func() {
			if n.isUp() && n.starts == starts {
				n.kill()
			}
		})
	}
}

// placeJoining adds joining nodes to the layout.
func (w *world) placeJoining(s *server) {
	var changes []*pb.NodeChange
	for i, m := range w.facts.members {
		if m.State == pb.NodeState_NODE_STATE_JOINING {
			changes = append(changes, &pb.NodeChange{Node: uint32(i + 1), Kind: pb.NodeChange_ADD})
		}
	}
	if len(changes) > 0 {
		s.changeLayout(changes...)
	}
}

// addMissingNodes adds new machines if there are fewer than the redundancy or the codes need.
func (w *world) addMissingNodes(members int) {
	coming := 0
	for _, n := range w.nodes {
		if !n.gone {
			coming++
		}
	}
	if coming < w.fewestNodes() && members <= coming {
		w.addNode()
	}
}

func (w *world) fewestNodes() int {
	if w.opt.Stripes {
		return mostPieces
	}
	return int(w.facts.cluster.Settings.GetRedundancy())
}

// changeLayout proposes a change of layout, which it plans on the server's own state.
// Without changes, the nodes are balanced. A change that cannot be planned is proposed too,
// and apply has to refuse it.
func (s *server) changeLayout(changes ...*pb.NodeChange) {
	q := &record.ChangeLayout{Changes: changes, Algorithm: state.LayoutAlgorithm, TableDigest: make([]byte, protocol.HashSize), AcceptZoneLoss: true}
	cluster, err := state.ClusterRow(s.table)
	if err != nil {
		s.w.fail("state", "%v", err)
		return
	}
	q.IfLayoutVersion = cluster.LayoutVersion
	if plan, err := state.PlanLayout(s.table, changes); err == nil {
		q.TableDigest = plan.TableDigest
	}
	s.propose(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: q}}, nil)
}

// zones are the possible zones of nodes.
var zones = []string{"x", "y", "z"}

// changePlacement lets an operator change the placement through server s, which may be a
// leader that was deposed.
func (s *server) changePlacement() {
	w := s.w
	nodes, err := state.Nodes(s.table)
	if err != nil || !s.leading || len(nodes) == 0 {
		return
	}
	id := uint32(1 + w.intN(len(nodes)))
	at := &pb.NodeChange{Node: id}
	switch n := nodes[id-1]; {
	case w.chance(0.15):
		s.cancelSweep()
		return
	case w.chance(0.15):
		s.changeLayout()
		return
	case w.chance(0.1):
		at.Kind, at.Weight = pb.NodeChange_WEIGHT, uint64(w.intN(4))
	case w.chance(0.1):
		at.Kind, at.Zone = pb.NodeChange_ZONE, zones[w.intN(len(zones))]
	case n.State == pb.NodeState_NODE_STATE_UP && w.chance(0.5):
		s.setNodeState(id, n, pb.NodeState_NODE_STATE_MAINTENANCE, false)
		return
	case n.State == pb.NodeState_NODE_STATE_MAINTENANCE && w.chance(0.5):
		s.setNodeState(id, n, pb.NodeState_NODE_STATE_UP, false)
		return
	case n.State == pb.NodeState_NODE_STATE_DRAINING || n.State == pb.NodeState_NODE_STATE_DRAINED:
		at.Kind = pb.NodeChange_CANCEL_DRAIN
	default:
		at.Kind = pb.NodeChange_DRAIN
	}
	s.changeLayout(at)
}

func (s *server) cancelSweep() {
	number, sweep, err := state.RunningSweep(s.table)
	if err != nil {
		s.w.fail("state", "sweep: %v", err)
	}
	if sweep != nil {
		s.propose(&record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: number}}}, nil)
	}
}

// setNodeState proposes the next state of a node, based on the server's own state.
func (s *server) setNodeState(id uint32, n *record.Node, to pb.NodeState, away bool) {
	risk := to == pb.NodeState_NODE_STATE_MAINTENANCE && s.w.chance(0.2)
	s.propose(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
		Node: id, State: to, IfState: n.State, IfIncarnation: n.Incarnation, Away: away, AcceptRisk: risk,
	}}}, nil)
}

// setNodeStates proposes new states for nodes, as a leader does that watches them. The
// states are random until the faults stop, and then the true ones.
func (s *server) setNodeStates() {
	w := s.w
	nodes, err := state.Nodes(s.table)
	if err != nil {
		w.fail("state", "nodes: %v", err)
	}
	if !w.calm && w.disturbs(0.05) {
		s.cancelSweep()
	}
	if !w.calm && w.chance(0.2) {
		s.dropOne()
	}
	for i, n := range nodes {
		if w.calm {
			s.setTrueState(uint32(i+1), n)
			continue
		}
		settled := n.State == pb.NodeState_NODE_STATE_UP
		if !w.disturbs(0.03) && (settled || !w.chance(0.15)) {
			continue
		}
		switch n.State {
		case pb.NodeState_NODE_STATE_UP:
			s.setNodeState(uint32(i+1), n, pb.NodeState_NODE_STATE_DOWN, false)
		case pb.NodeState_NODE_STATE_DOWN:
			if w.chance(0.5) {
				s.setNodeState(uint32(i+1), n, pb.NodeState_NODE_STATE_UP, false)
			} else {
				s.setNodeState(uint32(i+1), n, pb.NodeState_NODE_STATE_DOWN, true)
			}
		case pb.NodeState_NODE_STATE_DRAINING:
			s.setNodeState(uint32(i+1), n, pb.NodeState_NODE_STATE_DRAINED, false)
		}
	}
}

// dropOne proposes to drop a random counted copy, whether it is needed or not.
func (s *server) dropOne() {
	w := s.w
	h := w.blocks[w.drawBlock()].hash
	row, _, err := state.BlockRow(s.table, h)
	if err != nil {
		w.fail("state", "%v", err)
	}
	if copies := row.GetCopies(); len(copies) > 0 {
		item := &record.NodeBlock{Hash: h[:], Node: copies[w.intN(len(copies))].Node}
		s.propose(&record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: []*record.NodeBlock{item}}}}, nil)
	}
}

// setTrueState proposes the state that the node really has.
func (s *server) setTrueState(id uint32, n *record.Node) {
	host := s.w.nodeAt(n.Address)
	switch {
	case host == nil || !host.isUp():
	case n.State == pb.NodeState_NODE_STATE_DOWN, n.State == pb.NodeState_NODE_STATE_MAINTENANCE:
		s.setNodeState(id, n, pb.NodeState_NODE_STATE_UP, false)
	case n.State == pb.NodeState_NODE_STATE_DRAINING && n.Copies+n.OwedDeletes == 0:
		s.setNodeState(id, n, pb.NodeState_NODE_STATE_DRAINED, false)
	}
}

// finishLayout does the operator's work in the final, fault-free phase. It lets drains finish, but cancels them in some
// seeds and when too few nodes would be left. It restarts a canceled placement scan. When all other work is done it
// rebalances once, because nothing else moves blocks that clients have stored on spare nodes.
func (w *world) finishLayout(s *server) {
	f := &w.facts
	var undrain []*pb.NodeChange
	placed, waits := 0, false
	for i, m := range f.members {
		// While the copies of one node are suspect, copies found on other nodes are counted
		// too, even in places where they do not belong.
		waits = waits || f.isMember(uint32(i+1)) && m.InventoryDue != nil
		switch m.State {
		case pb.NodeState_NODE_STATE_UP:
			placed++
		case pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
			placed, waits = placed+1, true
		case pb.NodeState_NODE_STATE_JOINING:
			waits = true
		case pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED:
			waits = waits || m.State == pb.NodeState_NODE_STATE_DRAINING
			undrain = append(undrain, &pb.NodeChange{Node: uint32(i + 1), Kind: pb.NodeChange_CANCEL_DRAIN})
		}
	}
	_, sweep, err := state.RunningSweep(w.log.truth.table)
	if err != nil {
		w.fail("state", "%v", err)
	}
	c := f.cluster.Counters
	idle := !waits && c.MovingBlocks+c.Sessions+c.Uploads+c.UnreferenceJobs == 0
	switch {
	case len(undrain) > 0 && (w.opt.Seed%3 == 0 || placed < w.nodesWanted() && !slices.ContainsFunc(f.members, isJoining)):
		s.changeLayout(undrain...)
	case sweep == nil && (f.canceled || idle && !f.balanced && c.LiveBlocks > 0):
		s.changeLayout()
	}
}

// nodesWanted returns how many nodes the block with the highest redundancy needs.
func (w *world) nodesWanted() int {
	most := uint32(w.fewestNodes())
	for _, row := range w.facts.rows {
		most = max(most, w.facts.redundancyOf(row))
	}
	return int(most)
}

func isJoining(n *record.Node) bool { return n.State == pb.NodeState_NODE_STATE_JOINING }

// drawPausedClasses returns the classes of work that a restore pauses. Usually it returns none, so that restores
// without a pause are tested too. Worlds that copy prefixes always pause, because few of their restores coincide with a
// running job.
func (w *world) drawPausedClasses() uint32 {
	if w.chance(0.75) && !w.shape.copiesPrefixes {
		return 0
	}
	return state.HeldByRestore
}

// resumeWork ends all pauses, as an operator does after checking the restored metadata.
func (w *world) resumeWork(s *server) {
	c, err := state.ClusterRow(s.table)
	if err != nil {
		w.fail("state", "settings: %v", err)
	}
	if settings := c.GetSettings(); settings.GetPausedClasses() != 0 {
		settings.PausedClasses = 0
		s.propose(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: settings, IfVersion: c.SettingsVersion}}}, nil)
	}
}
