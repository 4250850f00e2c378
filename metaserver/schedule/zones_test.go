package schedule_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const fourTwo protocol.Code = 4<<8 | 2

// zoneWorld is a cluster in which node n is in zone n%zones. Its orders stay in flight for a random time, and their
// results wait for the log, so moves overlap with each other and with changes of the layout.
type zoneWorld struct {
	*stripeBed
	r             *rand.Rand
	zones         uint32
	coded, copied []string
	flights       []*flight
}

type flight struct {
	lateOrder
	isAnswered bool
	results    []*record.Command
}

func newZoneWorld(t *testing.T, seed uint64, zones uint32, nodes int) *zoneWorld {
	b := &stripeBed{bed: newBed(t, 0, func(s *record.Settings) { s.FeatureLevel, s.Redundancy = 5, 2 }), full: map[protocol.NodeID]bool{}}
	b.changeSettings(func(s *record.Settings) { s.CodeAfterMs = codeAfterMs })
	w := &zoneWorld{stripeBed: b, r: rand.New(rand.NewPCG(seed, 2)), zones: zones}
	w.grow(nodes)
	return w
}

func (w *zoneWorld) grow(nodes int) {
	var changes []*pb.NodeChange
	for range nodes {
		n := uint32(w.addNode())
		if w.nodeRow(n).State == pb.NodeState_NODE_STATE_JOINING {
			changes = append(changes, &pb.NodeChange{Node: n, Kind: pb.NodeChange_ADD})
		}
		changes = append(changes, &pb.NodeChange{Node: n, Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("zone", n%w.zones)})
	}
	w.applyChanges(changes)
}

func (w *zoneWorld) addBlocks(bucket string, count int) (texts []string) {
	for range count {
		text := fmt.Sprint("block", w.r.Uint64())
		nodes := w.partitionNodes(text)
		w.commitTo(bucket, text, w.storeFiles(text, protocol.NodeID(nodes[0]), protocol.NodeID(nodes[1])))
		texts = append(texts, text)
	}
	return texts
}

func (w *zoneWorld) addStripes(count int) {
	w.setCode("bucket", fourTwo)
	w.coded = w.addBlocks("bucket", count*fourTwo.Data())
	w.pass(2 * codeAfterMs)
	w.wantCoded(w.coded...)
}

func (w *zoneWorld) sightWithFlights() schedule.Observation {
	obs := w.sight()
	for _, f := range w.flights {
		obs.InFlight = append(obs.InFlight, schedule.Ref{Hash: protocol.Hash(f.order.Hash), Node: f.node})
	}
	schedule.SortRefs(obs.InFlight)
	return obs
}

// survival is how many shards or copies of a block exist, and whether they are enough after the loss of any zone.
type survival struct {
	nodes   []uint32
	anyZone bool
}

func (w *zoneWorld) measure() (all []survival) {
	rows, err := state.Nodes(w.table)
	w.require(err)
	add := func(nodes []uint32, needed int) {
		nodes = slices.DeleteFunc(nodes, func(n uint32) bool { return n == 0 || rows[n-1].Away })
		inZone := make([]int, w.zones)
		for _, n := range nodes {
			inZone[n%w.zones]++
		}
		slices.Sort(nodes)
		all = append(all, survival{slices.Compact(nodes), len(nodes)-slices.Max(inZone) >= needed})
	}
	for _, text := range w.coded {
		var nodes []uint32
		_, s := w.stripeOf(text)
		for _, piece := range s.Pieces {
			nodes = append(nodes, piece.Node)
		}
		add(nodes, fourTwo.Data())
	}
	for _, text := range w.copied {
		var nodes []uint32
		for _, c := range w.blockRow(text).Copies {
			nodes = append(nodes, c.Node)
		}
		add(nodes, 1)
	}
	return all
}

func (w *zoneWorld) applyChecked(commands []*record.Command) {
	for _, c := range commands {
		before := w.measure()
		w.mustApply(c)
		for i, after := range w.measure() {
			needed := len(before[i].nodes)
			if i >= len(w.coded) {
				needed = min(needed, 2)
			}
			if before[i].anyZone && !after.anyZone || len(after.nodes) < needed {
				w.tb.Fatalf("with %d zones, %T moves a block or its stripe from the nodes %v to %v", w.zones, c.Body, before[i].nodes, after.nodes)
			}
		}
	}
}

// advance makes one plan, and takes about half of the orders in flight one step further. It reports whether work is left.
func (w *zoneWorld) advance() bool {
	w.now += schedule.MaxBackoffMs
	p := w.plan(w.sightWithFlights())
	w.applyChecked(p.Commands)
	for _, n := range p.Orders {
		for _, o := range n.Orders {
			w.flights = append(w.flights, &flight{lateOrder: lateOrder{n.Node, o}})
		}
	}
	busy := !p.IsEmpty() || len(w.flights) > 0
	for range (len(w.flights) + 1) / 2 {
		at := w.r.IntN(len(w.flights))
		f := w.flights[at]
		if f.isAnswered || w.down[f.node] {
			w.applyChecked(f.results)
			w.flights = slices.Delete(w.flights, at, at+1)
			continue
		}
		results, err := schedule.InterpretAnswers(w.table, w.sightWithFlights(), f.node, []*pb.Order{f.order}, []*pb.OrderAnswer{w.answer(f.node, f.order)})
		w.require(err)
		f.isAnswered, f.results = true, results
	}
	return busy
}

func (w *zoneWorld) finish() {
	for range 500 {
		if !w.advance() {
			return
		}
	}
	w.tb.Fatalf("the plans do not end:\n%s", w.plan(w.sight()))
}

// disturb changes the layout or the health of one node. At most two nodes are down, so no stripe is lost.
func (w *zoneWorld) disturb() {
	n := 1 + w.r.Uint32N(uint32(len(w.files)))
	id := protocol.NodeID(n)
	switch choice := w.r.IntN(6); {
	case choice == 0:
		w.grow(1 + w.r.IntN(3))
	case choice == 1:
		w.full[id] = !w.full[id]
	case w.down[id] || w.nodeRow(n).State != pb.NodeState_NODE_STATE_UP || len(w.down) == fourTwo.Parity():
		w.healNodes()
	case choice == 2:
		w.down[id] = true
	case choice == 3:
		w.applyResults()
		w.setAway(true, n)
	default:
		drain := []*pb.NodeChange{{Node: n, Kind: pb.NodeChange_DRAIN}}
		if _, err := state.PlanLayout(w.table, drain); err == nil {
			w.applyChanges(drain)
		}
	}
}

// applyResults empties the log's queue. A node is marked as away only minutes after its last response.
func (w *zoneWorld) applyResults() {
	w.flights = slices.DeleteFunc(w.flights, func(f *flight) bool {
		w.applyChecked(f.results)
		return f.isAnswered
	})
}

func (w *zoneWorld) healNodes() {
	w.applyResults()
	for n := range uint32(len(w.files)) {
		if w.nodeRow(n + 1).Away {
			w.setAway(false, n+1)
		}
	}
	clear(w.down)
}

// TestMovesKeepWhatDataSurvives checks each log entry while nodes are added, drain, fill up, fail and return.
// In the end, all data must be in place.
func TestMovesKeepWhatDataSurvives(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range tier.Pick[uint64](2, 8, 100) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			w := newZoneWorld(t, seed, 3+uint32(seed%2), 6+int(seed%3))
			w.addStripes(3)
			w.copied = w.addBlocks("copies", 6)
			w.grow(6)
			for range 10 {
				for range w.r.IntN(6) {
					w.advance()
				}
				w.disturb()
			}
			w.finish()
			w.healNodes()
			clear(w.full)
			w.finish()
			// The results of some orders were lost, which leaves orphaned files.
			for n := range w.files {
				w.takeInventory(protocol.NodeID(n + 1))
			}
			w.finish()
			w.wantCoded(w.coded...)
			w.wantInPlace(w.copied)
		})
	}
}

// TestDrainWaitsForTheLastNodeOfItsZone: the only node that could keep the data in zone 1 is away.
func TestDrainWaitsForTheLastNodeOfItsZone(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, build := range map[string]func(*testing.T) *zoneWorld{
		"shards": func(t *testing.T) *zoneWorld {
			w := newZoneWorld(t, 1, 3, 9)
			w.addStripes(2)
			return w
		},
		"copies": func(t *testing.T) *zoneWorld {
			w := newZoneWorld(t, 1, 2, 4)
			w.copied = w.addBlocks("copies", 8)
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := build(t)
			w.setAway(true, 1+w.zones)
			w.finish()
			w.changeLayout(pb.NodeChange_DRAIN, 1)
			w.finish()
			w.wantWaiting("the loss of a zone")
			w.healNodes()
			w.finish()
			if left := len(w.files[0]); left > 0 {
				t.Errorf("%d files are left on the draining node", left)
			}
		})
	}
}

// TestLateResponseDoesNotCrowdAZone: an order from an earlier layout names a node that is a target of the stripe again.
func TestLateResponseDoesNotCrowdAZone(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newZoneWorld(t, 1, 3, 6)
	w.addStripes(3)
	w.grow(6)
	placing, err := state.ReadPlacing(w.table)
	w.require(err)
	sent := 0
	for _, text := range w.coded {
		_, s := w.stripeOf(text)
		piece := s.Pieces[state.PositionOf(s, hashBytes(text))]
		for _, node := range placing.FreeNodes(s) {
			if node%w.zones == piece.Node%w.zones || slices.Contains(placing.WantedForStripe(fourTwo, s.Partition), piece.Node) {
				continue
			}
			sent++
			w.send(protocol.NodeID(node), []*pb.Order{{
				Kind: pb.OrderKind_ORDER_KIND_MAKE, Hash: piece.Hash, Form: piece.Form,
				Version: state.VersionToPB(w.m.Version()), Sources: []string{fmt.Sprint("n", piece.Node)},
			}})
			if now := uint32(w.nodeOfPiece(text)); now != piece.Node {
				t.Fatalf("a shard has moved from node %d to %d", piece.Node, now)
			}
		}
	}
	if sent == 0 {
		t.Fatal("no shard could move to another zone")
	}
	w.finish()
	w.wantCoded(w.coded...)
}
