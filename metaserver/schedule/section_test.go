package schedule_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (b *bed) readSection(from protocol.Hash, copies int) *schedule.Section {
	b.tb.Helper()
	s, err := schedule.ReadSection(b.table, from, copies, copies)
	if err != nil {
		b.tb.Fatal(err)
	}
	return s
}

func (b *bed) compareSection(s *schedule.Section, n protocol.NodeID) schedule.Walk {
	b.tb.Helper()
	w, err := s.CompareInventory(b.table, b.observe(), n, b.inventoryPage(n), s.From, highestHash())
	if err != nil || w.Upto != s.To {
		b.tb.Fatalf("compared up to %s of %s: %v", w.Upto, s.To, err)
	}
	return w
}

func orderTexts(orders []*pb.Order) (texts []string) {
	for _, o := range orders {
		texts = append(texts, fmt.Sprintf("%x %s", o.Hash, o.Kind))
	}
	slices.Sort(texts)
	return texts
}

// TestSectionsFindWhatAScanFinds, wherever they end, also for a node without copies. Files are missing, older or
// newer than counted, or stray.
func TestSectionsFindWhatAScanFinds(t *testing.T) {
	tier.Need(t, tier.CI)
	b, random := newBed(t, 5), chance.New(t)
	for i := range protocol.NodeID(48) {
		text, old := fmt.Sprint("block ", random.Uint64()), b.m.Version()
		b.storeFiles("stray "+text, i%5+1)
		b.commitBlock("other "+text, 1, 2, 3)
		b.commitBlock(text, i%4+1, (i+1)%4+1, (i+2)%4+1)
		switch files := b.files[i%4]; i % 3 {
		case 0:
			delete(files, hashOf(text))
		case 1:
			files[hashOf(text)] = old
		default:
			b.storeFiles(text, protocol.NodeID(1+random.IntN(5)))
		}
	}
	for n := protocol.NodeID(1); n <= 5; n++ {
		want := b.compareInventory(n)
		if want.Strays == 0 || n < 5 && want.Open == 0 {
			t.Fatalf("node %d has nothing to find: %+v", n, want)
		}
		for _, copies := range []int{1, 7, 72, 1000} {
			var got schedule.Walk
			for got.Upto != highestHash() {
				w := b.compareSection(b.readSection(got.Upto, copies), n)
				got = schedule.Walk{Orders: append(got.Orders, w.Orders...), Open: got.Open + w.Open, Strays: got.Strays + w.Strays, Upto: w.Upto}
			}
			if got.Open != want.Open || got.Strays != want.Strays || !slices.Equal(orderTexts(got.Orders), orderTexts(want.Orders)) {
				t.Errorf("node %d, sections of %d copies: %+v, want %+v", n, copies, got, want)
			}
		}
	}
}

// TestOldSectionDecidesNothing: records may change after a section was read.
func TestOldSectionDecidesNothing(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("gone", 1, 2, 3)
	old := b.readSection(protocol.Hash{}, 100)
	delete(b.files[0], hashOf("gone"))
	w := b.compareSection(old, 1)
	if w.Open != 1 || len(w.Orders) != 1 || !bytes.Equal(w.Orders[0].Hash, hashBytes("gone")) {
		t.Fatalf("a missing copy: %+v", w)
	}
	b.carryOutOrders(b.observe(), 1, w.Orders)
	b.commitBlock("new", 1, 2, 3)
	if w := b.compareSection(old, 1); w.Open != 0 || w.Strays != 0 || len(w.Orders) != 0 {
		t.Errorf("a copy that is no longer counted, and one that is counted since: %+v", w)
	}
}

// TestOldSectionTrustsNoSuspect: a file that agrees with a section from before the suspicion is still touched.
func TestOldSectionTrustsNoSuspect(t *testing.T) {
	b := newBed(t, 3)
	b.commitBlock("block", 1, 2, 3)
	old := b.readSection(protocol.Hash{}, 100)
	if w := b.compareSection(old, 1); w.Open != 0 {
		t.Fatalf("a trusted copy: %+v", w)
	}
	b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
	if w := b.compareSection(old, 1); w.Open != 1 || len(w.Orders) != 1 {
		t.Errorf("a suspect copy: %+v", w)
	}
}
