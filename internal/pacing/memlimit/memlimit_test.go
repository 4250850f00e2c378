package memlimit

import (
	"math"
	"runtime"
	"testing"
)

func TestSharesDoNotGrowWithCPUs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(64))
	for _, l := range []Limit{512 << 20, 2 << 30, 64 << 30, math.MaxInt64} {
		sum := l.Connections() + l.DirectWrites() + l.VerifiedBlocks() + int64(l.Codecs(2))*codecMemory
		if sum > l.Shared() || l.Shared() > int64(l)/8+1<<10 {
			t.Errorf("%d MiB: the shares take %d MiB, and are counted as %d", l>>20, sum>>20, l.Shared()>>20)
		}
	}
	if got := Limit(64 << 30).Codecs(2); got != 128 {
		t.Errorf("a large machine has %d codecs", got)
	}
}

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		liveMiB, scannedMiB uint64
		want                int
	}{{0, 0, 100}, {20, 10, 100}, {60, 10, 50}, {200, 10, 25}, {4000, 10, 25}, {400, 400, 100}} {
		if got := chooseGCPercent(c.liveMiB<<20, c.scannedMiB<<20); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
