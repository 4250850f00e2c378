package s3

import "testing"

// TestGrowthIsCharged: the client's budgets grow while transfers have nearly all memory, and later shrink again.
func TestGrowthIsCharged(t *testing.T) {
	const mib = 1 << 20
	g := newGateway(Config{MaxMemory: 2 << 30})
	a := g.admission
	var puts, readAhead int64
	a.growth.measure = func() (int64, int64) { return puts, readAhead }
	expectFree := func(when string, wantMiB int64) {
		t.Helper()
		a.noteChange(charge{share: a.transfers})
		if free := (a.transfers.Limit() - a.transfers.Used()) >> 10; free != wantMiB {
			t.Errorf("%s: transfers may take %d MiB, want %d", when, free, wantMiB)
		}
	}
	crowd := charge{share: a.transfers, amount: 1500 << 10}
	if err := crowd.share.Take(crowd.sender, crowd.amount); err != nil {
		t.Fatal(err)
	}
	puts, readAhead = 224*mib, 96*mib
	expectFree("at full load", 0)
	a.giveBack(crowd)
	expectFree("without requests", 1536-224)
	if g.MemoryUsed() != 0 || a.reserveGrowth() != readAhead {
		t.Errorf("no requests count for %d bytes, and the read-ahead for %d", g.MemoryUsed(), a.reserveGrowth())
	}
	puts = 8 << 30
	expectFree("with a client that wants too much", 1536-384)
	puts = 0
	expectFree("after the cluster has shrunk", 1536)
}
