package schedule_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLostDisk(t *testing.T) {
	type starts [][]uint64
	for name, c := range map[string]struct {
		starts  starts
		change  func(*pb.InventoryPage)
		touches int
	}{
		"a disk is lost":             {starts{{100}}, nil, 0},
		"and the node starts again":  {starts{{100}, {100}}, nil, 0},
		"the other is rolled back":   {starts{{99}}, nil, 1},
		"it was rolled back before":  {starts{{99, 100}, {99}}, nil, 1},
		"it is rolled back later":    {starts{{100}, {99}}, nil, 1},
		"no mark of unchanged files": {starts{{100}}, func(p *pb.InventoryPage) { p.UnchangedBelow = nil }, 1},
		"the file may be new":        {starts{{100}}, func(p *pb.InventoryPage) { p.UnchangedBelow = p.Items[0].Version }, 1},
		"an older file of the block": {starts{{100}}, func(p *pb.InventoryPage) { p.Items[0].Version.Counter-- }, 1},
		"a newer file of the block":  {starts{{100}}, func(p *pb.InventoryPage) { p.Items[0].Version.Counter++ }, 1},
	} {
		b := newBed(t, 3)
		b.commitBlock("a", 1, 2, 3)
		b.restartWithDisks(1, c.starts...)
		page := b.inventoryPage(1)
		if page.UnchangedBelow = state.VersionToPB(b.m.Version()); c.change != nil {
			c.change(page)
		}
		w, err := schedule.CompareInventory(b.table, b.observe(), 1, page, protocol.Hash{}, highestHash())
		if err != nil || b.isTrusted("a", 1) || w.Open != c.touches || len(w.Orders) != c.touches {
			t.Errorf("%s: %+v, %v", name, w, err)
		}
	}
}

// restartWithDisks gives a node two disks with 100 acknowledgements each, at the highest feature level. Each start then
// shows the counts of the disks that are left.
func (b *bed) restartWithDisks(node uint32, starts ...[]uint64) {
	for b.m.Level() < state.FeatureLevel {
		raise, err := state.PlanLevelRaise(b.table, nil)
		if err != nil {
			b.tb.Fatal(err)
		}
		b.mustApply(raise)
	}
	for i, counts := range append([][]uint64{{100, 100}}, starts...) {
		q := &pb.RegisterRequest{Identity: idOf("node", node), Address: fmt.Sprintf("10.0.0.%d:1", node), Start: idOf("again", uint32(i))}
		for disk, acks := range counts {
			q.Disks = append(q.Disks, &pb.DiskInfo{Disk: idOf("disk", uint32(disk<<8)|node), CapacityBytes: 1 << 30, Acks: acks})
		}
		b.mustApply(&record.Command{Body: &record.Command_Register{Register: q}})
	}
}

func TestLostDiskWithPieces(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, c := range map[string]struct {
		acks        uint64
		storedAgain bool
		change      func(*pb.InventoryPage)
		open, makes int
	}{
		"a disk is lost":               {acks: 100},
		"the other is rolled back":     {99, false, nil, 1, 1},
		"a client has stored it again": {100, true, nil, 1, 1},
		"the file may be new":          {100, false, func(p *pb.InventoryPage) { p.UnchangedBelow = p.Items[0].Version }, 1, 1},
		"an older file":                {100, false, func(p *pb.InventoryPage) { p.Items[0].Version.Counter-- }, 1, 1},
		"another size":                 {100, false, func(p *pb.InventoryPage) { p.Items[0].StoredSize++ }, 1, 1},
		"only a name":                  {100, false, func(p *pb.InventoryPage) { p.Items[0].State = "listed" }, 1, 0},
	} {
		b, texts := codedBed(t, 8, 4)
		node := b.nodeOfPiece(texts[0])
		if c.storedAgain {
			b.commitTo("bucket", texts[0], b.storeFiles(texts[0], node))
		}
		b.restartWithDisks(uint32(node), []uint64{c.acks})
		page := b.inventoryPage(node)
		page.Items[0].StoredSize = codedSize
		if page.UnchangedBelow = state.VersionToPB(b.m.Version()); c.change != nil {
			c.change(page)
		}
		w, err := schedule.CompareInventory(b.table, b.sight(), node, page, protocol.Hash{}, highestHash())
		if err != nil || b.isTrusted(texts[0], uint32(node)) || w.Open != c.open || len(w.Orders) != c.makes || c.makes > 0 && len(w.Orders[0].Form) == 0 {
			t.Errorf("%s: %+v, %v", name, w, err)
		}
	}
}
