package schedule_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func highestHash() (h protocol.Hash) {
	copy(h[:], bytes.Repeat([]byte{0xff}, len(h)))
	return h
}

// inventoryPage returns one inventory page with all files of node n.
func (b *bed) inventoryPage(n protocol.NodeID) *pb.InventoryPage {
	page := &pb.InventoryPage{Node: uint32(n)}
	for h, v := range b.files[n-1] {
		page.Items = append(page.Items, &pb.InventoryItem{Hash: h[:], Version: state.VersionToPB(v), State: "good"})
	}
	slices.SortFunc(page.Items, func(x, y *pb.InventoryItem) int { return bytes.Compare(x.Hash, y.Hash) })
	return page
}

func (b *bed) compareInventory(n protocol.NodeID) schedule.Walk {
	b.tb.Helper()
	w, err := schedule.CompareInventory(b.table, b.observe(), n, b.inventoryPage(n), protocol.Hash{}, highestHash())
	if err != nil {
		b.tb.Fatal(err)
	}
	return w
}

// wantOneOrder checks that the only result of a walk is one order, of this kind and
// version.
func wantOneOrder(t *testing.T, w schedule.Walk, kind pb.OrderKind, v protocol.Version) {
	t.Helper()
	if len(w.Orders) != 1 || len(w.Commands) != 0 || w.Orders[0].Kind != kind || state.VersionFromPB(w.Orders[0].Version) != v {
		t.Errorf("orders %v, commands %v; want one %s at %s", w.Orders, w.Commands, kind, v)
	}
}

func TestStrayWithoutARow(t *testing.T) {
	b := newBed(t, 3)
	old := b.m.Version()
	b.files[0][hashOf("a")] = old
	w := b.compareInventory(1)
	if len(w.Orders) != 0 || w.Waits != old {
		t.Errorf("an upload may be under way: orders %v, waits %s", w.Orders, w.Waits)
	}
	obs := b.observe()
	obs.StrayAbove = w.Waits
	for range 3 {
		for _, c := range b.plan(obs).Commands {
			b.mustApply(c)
		}
	}
	if p := b.plan(obs); !p.IsEmpty() {
		t.Errorf("reaps for ever:\n%s", p)
	}
	cluster, err := state.ClusterRow(b.table)
	if err != nil || !old.Less(state.VersionFromPB(cluster.Watermark)) {
		t.Fatalf("W is %v, %v", cluster.Watermark, err)
	}
	w = b.compareInventory(1)
	wantOneOrder(t, w, pb.OrderKind_ORDER_KIND_DELETE, state.VersionFromPB(cluster.Watermark))
	b.carryOutOrders(b.observe(), 1, w.Orders)
	if len(b.files[0]) != 0 {
		t.Error("the file stays")
	}
}

func TestStrayOfALiveBlock(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("a", 1, 2)
	b.files[2][hashOf("a")] = protocol.Version{Generation: 1, Counter: 1}
	w := b.compareInventory(3)
	wantOneOrder(t, w, pb.OrderKind_ORDER_KIND_COPY, b.m.Version())
	b.carryOutOrders(b.observe(), 3, w.Orders)
	if len(b.blockRow("a").Copies) != 3 {
		t.Errorf("copies %v", b.blockRow("a").Copies)
	}
}

// splitByWanted returns, of four nodes, the one on which the layout does not want the
// block, and the others.
func splitByWanted(b *bed, text string) (out protocol.NodeID, others []protocol.NodeID) {
	info, err := state.BlockInfo(b.table, &pb.BlockInfoRequest{Hash: func() []byte { h := hashOf(text); return h[:] }()})
	if err != nil {
		b.tb.Fatal(err)
	}
	for n := range protocol.NodeID(4) {
		if slices.Contains(info.Wanted, uint32(n+1)) {
			others = append(others, n+1)
		} else {
			out = n + 1
		}
	}
	return out, others
}

func TestStrayThatIsSurplusIsDropped(t *testing.T) {
	b := newBed(t, 4)
	out, others := splitByWanted(b, "a")
	b.commitBlock("a", others...)
	b.files[out-1][hashOf("a")] = protocol.Version{Generation: 1, Counter: 1}
	w := b.compareInventory(out)
	if len(w.Orders) != 0 || len(w.Commands) != 1 || w.Commands[0].GetDrop() == nil {
		t.Fatalf("orders %v, commands %v", w.Orders, w.Commands)
	}
	b.mustApply(w.Commands[0])
	b.runRounds(10)
	if len(b.files[out-1]) != 0 || len(b.blockRow("a").Drops) != 0 || len(b.blockRow("a").Copies) != 3 {
		t.Errorf("files %v, row %v", b.files[out-1], b.blockRow("a"))
	}
}

func TestStrayThatDropWouldNotTakeIsClaimed(t *testing.T) {
	b := newBed(t, 4)
	out, others := splitByWanted(b, "a")
	b.commitBlock("a", others[0], others[1])
	b.files[out-1][hashOf("a")] = protocol.Version{Generation: 1, Counter: 1}
	wantOneOrder(t, b.compareInventory(out), pb.OrderKind_ORDER_KIND_COPY, b.m.Version())
}

func TestStrayOfACondemnedBlock(t *testing.T) {
	b, at := bedWithCondemned(t)
	// Node 1 has acknowledged the delete. Then a delayed upload stores the file again.
	obs := b.observe()
	b.carryOutOrders(obs, 1, []*pb.Order{deleteOrderFor("a", at)})
	b.files[0][hashOf("a")] = protocol.Version{Generation: at.Generation, Counter: at.Counter - 1}
	wantOneOrder(t, b.compareInventory(1), pb.OrderKind_ORDER_KIND_DELETE, at)
	b.files[0][hashOf("a")] = at
	if w := b.compareInventory(1); len(w.Orders) != 0 || w.Waits != at {
		t.Errorf("orders %v, waits %s", w.Orders, w.Waits)
	}
	if w := b.compareInventory(2); len(w.Orders) != 0 || w.Strays != 0 {
		t.Errorf("node 2 is pending, the schedule has it: %v", w.Orders)
	}
}

func TestCountedCopyThatIsGoneIsLost(t *testing.T) {
	b := newBed(t, 4)
	b.commitBlock("a", 1, 2, 3)
	b.commitBlock("b", 1, 2, 3)
	u := b.blockRow("a").Copies[0]
	delete(b.files[0], hashOf("a"))
	w := b.compareInventory(1)
	wantOneOrder(t, w, pb.OrderKind_ORDER_KIND_VERIFY, protocol.Version{Generation: u.Generation, Counter: u.Counter})
	if w.Open != 1 {
		t.Errorf("%d copies are open, one is", w.Open)
	}
	b.carryOutOrders(b.observe(), 1, w.Orders)
	if w := b.compareInventory(1); len(b.blockRow("a").Copies) != 2 || w.Open != 0 {
		t.Errorf("copies %v, open %d", b.blockRow("a").Copies, w.Open)
	}
}

func TestFileBelowItsCountIsTouched(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("a", 1, 2, 3)
	b.files[0][hashOf("a")] = protocol.Version{Generation: 1, Counter: 1}
	w := b.compareInventory(1)
	wantOneOrder(t, w, pb.OrderKind_ORDER_KIND_COPY, b.m.Version())
	b.carryOutOrders(b.observe(), 1, w.Orders)
	if w := b.compareInventory(1); w.Open != 0 || len(w.Orders) != 0 {
		t.Errorf("open %d, orders %v", w.Open, w.Orders)
	}
}

// TestSuspectCopyIsClaimedAnew: after a restore, a file in the inventory is not proof
// enough, and the node has to acknowledge it again. Otherwise nobody would notice if its
// disk was rolled back once more, to a time without the file.
func TestSuspectCopyIsClaimedAnew(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("a", 1, 2, 3)
	b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
	w := b.compareInventory(1)
	wantOneOrder(t, w, pb.OrderKind_ORDER_KIND_COPY, b.m.Version())
	if w.Open != 1 {
		t.Errorf("%d copies are open, one is", w.Open)
	}
	b.carryOutOrders(b.observe(), 1, w.Orders)
	if w := b.compareInventory(1); w.Open != 0 || len(w.Orders) != 0 {
		t.Errorf("open %d, orders %v", w.Open, w.Orders)
	}
}

func TestBadFileOfACountedCopyIsVerified(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("a", 1, 2, 3)
	page := b.inventoryPage(1)
	page.Items[0].State = "quarantined"
	w, err := schedule.CompareInventory(b.table, b.observe(), 1, page, protocol.Hash{}, highestHash())
	if err != nil || len(w.Orders) != 1 || w.Orders[0].Kind != pb.OrderKind_ORDER_KIND_VERIFY || w.Open != 1 {
		t.Errorf("%v, %v", w, err)
	}
}

func TestWalkKeepsToItsRange(t *testing.T) {
	b := newBed(t, 3)
	for i := range 30 {
		b.commitBlock(string(rune('a'+i)), 1, 2, 3)
		delete(b.files[0], hashOf(string(rune('a'+i))))
	}
	page := &pb.InventoryPage{}
	middle := protocol.Hash{0x80}
	low, err := schedule.CompareInventory(b.table, b.observe(), 1, page, protocol.Hash{}, middle)
	if err != nil {
		t.Fatal(err)
	}
	high, err := schedule.CompareInventory(b.table, b.observe(), 1, page, middle, highestHash())
	if err != nil || low.Open+high.Open != 30 || low.Open == 0 || high.Open == 0 || low.Upto != middle || high.Upto != highestHash() {
		t.Errorf("%d and %d of 30, up to %s and %s, %v", low.Open, high.Open, low.Upto, high.Upto, err)
	}
}

func TestPausedClassesStopStraysToo(t *testing.T) {
	b := newBed(t, 3, func(s *record.Settings) { s.PausedClasses = 1<<state.ClassRedundancy | 1<<state.ClassDelete })
	b.commitBlock("a", 1, 2)
	b.files[2][hashOf("a")] = b.m.Version()
	b.files[2][hashOf("x")] = protocol.Version{}
	if w := b.compareInventory(3); len(w.Orders) != 0 || w.Strays != 2 {
		t.Errorf("orders %v, strays %d", w.Orders, w.Strays)
	}
}
