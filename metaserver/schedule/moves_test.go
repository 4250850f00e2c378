package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// changeLayout plans and applies the same change of layout for some nodes.
func (b *bed) changeLayout(kind pb.NodeChange_Kind, nodes ...uint32) {
	b.tb.Helper()
	var changes []*pb.NodeChange
	for _, n := range nodes {
		changes = append(changes, &pb.NodeChange{Node: n, Kind: kind})
	}
	b.applyChanges(changes)
}

func (b *bed) applyChanges(changes []*pb.NodeChange) {
	b.tb.Helper()
	plan, err := state.PlanLayout(b.table, changes)
	if err != nil {
		b.tb.Fatal(err)
	}
	b.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
	}}})
}

// setNodeState changes the state of a node.
func (b *bed) setNodeState(node uint32, s pb.NodeState, away bool) *record.Result {
	b.tb.Helper()
	n := b.nodeRow(node)
	return b.apply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
		Node: node, State: s, IfState: n.State, IfIncarnation: n.Incarnation, Away: away,
	}}})
}

func (b *bed) nodeRow(id uint32) *record.Node {
	b.tb.Helper()
	nodes, err := state.Nodes(b.table)
	if err != nil {
		b.tb.Fatal(err)
	}
	return nodes[id-1]
}

// standing compares the nodes that have a block with those that should have it.
func (b *bed) standing(text string) state.Standing {
	b.tb.Helper()
	p, err := state.ReadPlacing(b.table)
	if err != nil {
		b.tb.Fatal(err)
	}
	h := hashOf(text)
	return p.StandingOf(h[:], b.blockRow(text))
}

// wantInPlace checks that exactly the wanted nodes have the blocks, in the metadata and in
// their files.
func (b *bed) wantInPlace(texts []string, ignore ...protocol.NodeID) {
	b.tb.Helper()
	for _, text := range texts {
		s := b.standing(text)
		if !s.IsInPlace() || b.blockRow(text).Moving != 0 {
			b.tb.Errorf("%s stands as %+v, row %v", text, s, b.blockRow(text))
		}
		for i, files := range b.files {
			_, has := files[hashOf(text)]
			if n := protocol.NodeID(i + 1); !slices.Contains(ignore, n) && has != slices.Contains(s.Targets, uint32(n)) {
				b.tb.Errorf("%s is to stand on %v; node %s holds it: %v", text, s.Targets, n, has)
			}
		}
	}
}

// bedInPlace returns a bed of n nodes and 20 blocks that are on exactly the wanted nodes.
func bedInPlace(t *testing.T, n int) (b *bed, texts []string) {
	t.Helper()
	b = newBed(t, n)
	for i := range 20 {
		text := fmt.Sprint("block", i)
		texts = append(texts, text)
		var on []protocol.NodeID
		h := hashOf(text)
		p, err := state.ReadPlacing(b.table)
		if err != nil {
			t.Fatal(err)
		}
		for _, node := range p.WantedNodes(h[:], nil) {
			on = append(on, protocol.NodeID(node))
		}
		b.commitBlock(text, on...)
	}
	b.wantInPlace(texts)
	return b, texts
}

func (b *bed) wantWaiting(why string) {
	b.tb.Helper()
	if text := b.plan(b.observe()).String(); !strings.Contains(text, why) {
		b.tb.Errorf("planned:\n%s\nwant %q", text, why)
	}
}

func TestDrainMovesEverything(t *testing.T) {
	b, texts := bedInPlace(t, 5)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	if r := b.setNodeState(2, pb.NodeState_NODE_STATE_DRAINED, false); r.Kind != uint32(protocol.PreconditionFailed) {
		t.Fatalf("drained at once: %v", r)
	}
	b.runRounds(20)
	b.wantInPlace(texts)
	if n := b.nodeRow(2); n.Copies+n.OwedDeletes > 0 || len(b.files[1]) > 0 {
		t.Errorf("node 2 holds %d copies, owes %d deletes, files %v", n.Copies, n.OwedDeletes, b.files[1])
	}
	b.setNodeState(2, pb.NodeState_NODE_STATE_DRAINED, false)
	b.changeLayout(pb.NodeChange_CANCEL_DRAIN, 2)
	b.runRounds(20)
	b.wantInPlace(texts)
	if b.nodeRow(2).Copies == 0 {
		t.Error("nothing was placed on the node again")
	}
}

func TestAddedNodeTakesItsShare(t *testing.T) {
	b, texts := bedInPlace(t, 3)
	b.addNode()
	if b.runRounds(5); b.nodeRow(4).Copies > 0 {
		t.Fatal("a node that is only joining was given blocks")
	}
	b.changeLayout(pb.NodeChange_ADD, 4)
	b.runRounds(20)
	b.wantInPlace(texts)
	if b.nodeRow(4).Copies == 0 {
		t.Error("nothing was placed on the new node")
	}
}

func TestAwayIsMadeAgainElsewhere(t *testing.T) {
	b, texts := bedInPlace(t, 4)
	b.down[1] = true
	b.setNodeState(1, pb.NodeState_NODE_STATE_DOWN, false)
	if b.runRounds(5); b.nodeRow(1).Copies == 0 {
		t.Fatal("copies of a node that is down were given up")
	}
	held := b.nodeRow(1).Copies
	b.setNodeState(1, pb.NodeState_NODE_STATE_DOWN, true)
	b.runRounds(20)
	b.wantInPlace(texts, 1)
	if b.nodeRow(1).Copies != held {
		t.Errorf("%d copies of a node that may return are counted, of %d", b.nodeRow(1).Copies, held)
	}
	delete(b.down, 1)
	b.setNodeState(1, pb.NodeState_NODE_STATE_UP, false)
	b.runRounds(20)
	b.wantInPlace(texts)
}

func TestPausedMoves(t *testing.T) {
	b, _ := bedInPlace(t, 5)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	cluster, err := state.ClusterRow(b.table)
	if err != nil {
		t.Fatal(err)
	}
	s := cluster.Settings
	s.PausedClasses = 1 << state.ClassMove
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: s, IfVersion: cluster.SettingsVersion}}})
	if p := b.plan(b.observe()); !p.IsEmpty() {
		t.Errorf("planned:\n%s", p)
	}
	b.wantWaiting("move, lane 2: 1 wait: the class is paused")
}

// TestSweepWaitsForMoves: a sweep marks no more blocks while too many marked ones still
// have to be moved.
func TestSweepWaitsForMoves(t *testing.T) {
	b, texts := bedInPlace(t, 5)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	obs := b.observe()
	obs.Limits.Batch, obs.Limits.Marked = 2, 2
	for _, c := range b.plan(obs).Commands {
		b.mustApply(c)
	}
	p := b.plan(obs)
	for _, c := range p.Commands {
		if c.GetSweepStep() != nil {
			t.Errorf("another step was planned:\n%s", p)
		}
	}
	if !strings.Contains(p.String(), "sweep 1: marked blocks to be moved first, of which there are 2") {
		t.Errorf("planned:\n%s", p)
	}
	b.runRounds(20)
	b.wantInPlace(texts)
}

// TestFullTargetIsPassedOver: no copy is moved to a full node. But a block on its last copy gets
// another there if no other node can take it.
func TestFullTargetIsPassedOver(t *testing.T) {
	b, _ := bedInPlace(t, 4)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	obs := b.observe()
	for i := range obs.Nodes {
		obs.Nodes[i].Full = true
	}
	if p := b.plan(obs); len(p.Orders) > 0 || !strings.Contains(p.String(), "these nodes are full") {
		t.Errorf("planned:\n%s", p)
	}
	b.commitBlock("new", 1, 3)
	if p := b.plan(obs); len(p.Orders) > 0 {
		t.Errorf("a third copy is made from what full nodes keep in reserve:\n%s", p)
	}
	obs.Nodes[2].Reachable, obs.Nodes[2].Overdue = false, true
	if p := b.plan(obs); len(p.Orders) != 1 || p.Orders[0].Node != 4 || len(p.Orders[0].Orders) != 1 {
		t.Errorf("a lost copy is not made from what full nodes keep in reserve:\n%s", p)
	}
}

// TestMoveWaitsForAnInventory: if the copy on the new node is suspect, the copy on the old
// node must not be dropped.
func TestMoveWaitsForAnInventory(t *testing.T) {
	b, texts := bedInPlace(t, 4)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	obs := b.observe()
	for _, n := range b.plan(obs).Orders {
		for _, o := range n.Orders {
			a := b.executeOrder(n.Node, o)
			a.Ack.Ack = 9
			b.interpretAnswers(obs, n.Node, []*pb.Order{o}, []*pb.OrderAnswer{a})
		}
	}
	b.registerNode(4, 2, 0)
	for _, c := range b.plan(b.observe()).Commands {
		if c.GetDrop() != nil && slices.ContainsFunc(texts, func(text string) bool {
			h := hashOf(text)
			return string(h[:]) == string(c.GetDrop().Items[0].Hash) && slices.Contains(b.standing(text).Targets, 4)
		}) {
			t.Errorf("dropped while a copy is suspect: %v", c)
		}
	}
	b.wantWaiting("the inventory of node 4 is outstanding")
}

// TestFailedMoveIsPostponed: only the row of the failed move is postponed. A node with a
// broken disk does not delay moves to other nodes.
func TestFailedMoveIsPostponed(t *testing.T) {
	b, texts := bedInPlace(t, 4)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	obs := b.observe()
	for _, n := range b.plan(obs).Orders {
		o := n.Orders[0]
		b.interpretAnswers(obs, n.Node, []*pb.Order{o}, []*pb.OrderAnswer{{Id: o.Id, Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.Disk), Detail: "the disk is broken"}})
		w, ok, err := state.FindWork(b.table, protocol.Hash(o.Hash), state.ClassMove, 2)
		if err != nil || !ok || w.Attempts != 1 || w.DueUnixMs <= b.now {
			t.Fatalf("the row is %+v, %v, %v", w, ok, err)
		}
		for _, text := range texts {
			if hashOf(text) == w.Hash {
				b.wantExplanation(text, "it failed 1 times, last with disk (the disk is broken); the next try is in")
			}
		}
	}
	b.runRounds(20)
	b.now += schedule.MaxBackoffMs
	b.runRounds(20)
	b.wantInPlace(texts)
}

func TestExplainMoves(t *testing.T) {
	b, texts := bedInPlace(t, 5)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	text := texts[slices.IndexFunc(texts, func(text string) bool { return len(b.standing(text).Lacking) > 0 })]
	b.wantExplanation(text, "sweep 1 has not come to it yet")
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	target := b.standing(text).Lacking[0]
	b.wantExplanation(text, fmt.Sprintf("belongs on %s; it is due now", strings.Trim(strings.ReplaceAll(fmt.Sprint(b.standing(text).Targets), " ", ", "), "[]")))
	b.down[protocol.NodeID(target)] = true
	b.wantExplanation(text, fmt.Sprintf("these nodes do not respond: %d", target))
	clear(b.down)
	obs := b.observe()
	obs.InFlight = []schedule.Ref{{Hash: hashOf(text), Node: protocol.NodeID(target)}}
	if got, err := schedule.ExplainBlock(b.table, obs, hashOf(text)); err != nil || !strings.HasSuffix(got, fmt.Sprintf("node %d was ordered to copy it", target)) {
		t.Error(got, err)
	}
	for _, n := range b.plan(b.observe()).Orders {
		b.carryOutOrders(b.observe(), n.Node, n.Orders)
	}
	b.wantExplanation(text, "the copies elsewhere are to be dropped; it is due now")
	b.runRounds(20)
	b.wantExplanation(text, "it is live and whole")
	// The extra copy will be dropped without a sweep.
	b.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{
		Blocks: &pb.Blocks{Hashes: hashBytes(text), PlainSizes: []uint32{100}, StoredSizes: []uint32{60}}, Claims: b.storeFiles(text, b.unwantedNode(text)),
	}}})
	b.wantExplanation(text, "the copies elsewhere are to be dropped; it is due now")
	// The writer has used a spare node. Only a sweep moves that copy.
	places := b.partitionNodes("spread")
	b.commitBlock("spread", protocol.NodeID(places[0]), protocol.NodeID(places[1]), protocol.NodeID(places[3]))
	b.wantExplanation("spread", "which the next sweep corrects")
}

// unwantedNode returns a node on which the layout does not want the block. It is up, so it
// is not being drained.
func (b *bed) unwantedNode(text string) protocol.NodeID {
	targets := b.standing(text).Targets
	for i := range b.files {
		if n := uint32(i + 1); !slices.Contains(targets, n) && b.nodeRow(n).State == pb.NodeState_NODE_STATE_UP {
			return protocol.NodeID(n)
		}
	}
	b.tb.Fatal("every node is wanted")
	return 0
}

// wantNodeWait checks what a node's drain, or the replacement of its copies, waits for.
func (b *bed) wantNodeWait(node protocol.NodeID, want string) {
	b.tb.Helper()
	got, err := schedule.ExplainNode(b.table, b.observe(), node)
	if err != nil || !strings.Contains(got, want) || want == "" && got != "" {
		b.tb.Errorf("node %s waits for %q, %v; want %q", node, got, err, want)
	}
}

func TestWaits(t *testing.T) {
	b, _ := bedInPlace(t, 4)
	b.wantNodeWait(2, "")
	b.wantNodeWait(9, "")
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	b.wantNodeWait(2, "sweep 1, which has looked at 0 of 20 blocks")
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	b.wantNodeWait(2, "")
	b.down[1], b.down[3], b.down[4] = true, true, true
	b.wantNodeWait(2, "these nodes do not respond: ")
	clear(b.down)
	for range 4 {
		obs := b.observe()
		p := b.plan(obs)
		for _, c := range p.Commands {
			b.mustApply(c)
		}
		for _, n := range p.Orders {
			if n.Node != 2 {
				b.carryOutOrders(obs, n.Node, n.Orders)
			}
		}
	}
	if b.nodeRow(2).Copies > 0 {
		t.Fatal("copies are left")
	}
	b.wantNodeWait(2, "")
	b.down[2] = true
	b.wantNodeWait(2, "node 2 does not respond")
	clear(b.down)
	b.runRounds(5)
	b.wantNodeWait(2, "")
	b.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: 2}}})
	b.wantNodeWait(2, "the node to be cleared from the block records")
	b.runRounds(5)
	b.wantNodeWait(2, "")
}

// TestWaitsForASweep: a drain whose sweep was canceled says that it waits for another
// sweep.
func TestWaitsForASweep(t *testing.T) {
	b, _ := bedInPlace(t, 4)
	b.changeLayout(pb.NodeChange_DRAIN, 2)
	b.mustApply(&record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: 1}}})
	b.runRounds(5)
	b.wantNodeWait(2, "a sweep, and none runs")
	b.down[1] = true
	b.setNodeState(1, pb.NodeState_NODE_STATE_DOWN, false)
	b.wantNodeWait(1, "")
	b.setNodeState(1, pb.NodeState_NODE_STATE_DOWN, true)
	b.wantNodeWait(1, "sweep 2, which")
	for _, c := range b.plan(b.observe()).Commands {
		b.mustApply(c)
	}
	b.wantNodeWait(1, "")
}
