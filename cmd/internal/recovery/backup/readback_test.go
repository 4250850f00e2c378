package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/protocol"
)

// TestEveryBlockIsReadOnceInAPeriod, however the time is divided among backups, and although some of them stop early.
func TestEveryBlockIsReadOnceInAPeriod(t *testing.T) {
	random := chance.New(t)
	var blocks []protocol.ManifestBlock
	for i := range 300 {
		blocks = append(blocks, protocol.ManifestBlock{Hash: protocol.HashOf(fmt.Append(nil, i)), Size: 1})
	}
	for range 20 {
		begun := time.Unix(1_000_000, 0)
		c, now, reads := cursor{position: random.Uint64N(ring), due: begun}, begun, map[protocol.Hash]int{}
		end := begun.Add(readBackPeriod + time.Second)
		for c.due.Before(end) {
			now = now.Add(min(time.Duration(random.Int64N(int64(time.Hour))), end.Sub(now)))
			c = c.advance(blocks, now, readBackPeriod, 0, func(h protocol.Hash) bool {
				reads[h]++
				return random.IntN(30) > 0
			})
		}
		total := 0
		for _, n := range reads {
			total += n
		}
		if len(reads) != len(blocks) || total > len(blocks)+2 {
			t.Fatalf("%d reads of %d blocks, of %d", total, len(reads), len(blocks))
		}
	}
}

func TestRequestedBackupsReadInTurn(t *testing.T) {
	var blocks []protocol.ManifestBlock
	for i := range 9 {
		blocks = append(blocks, protocol.ManifestBlock{Hash: protocol.HashOf(fmt.Append(nil, i)), Size: 10})
	}
	now, reads := time.Unix(1_000_000, 0), map[protocol.Hash]bool{}
	c := cursor{due: now.Add(time.Hour)} // a clock was wrong
	for round := 1; round <= 3; round++ {
		c = c.advance(blocks, now, readBackPeriod, 25, func(h protocol.Hash) bool {
			reads[h] = true
			return true
		})
		if len(reads) != 3*round || c.due != now {
			t.Fatalf("%d backups have read %d blocks, until %v", round, len(reads), c.due)
		}
	}
}

func TestPatience(t *testing.T) {
	for _, c := range []struct {
		size      uint64
		isAwaited bool
		want      time.Duration
	}{
		{1 << 20, false, leastPatience},
		{30 * completeRate, true, 30 * time.Second},
		{30 * completeRate, false, 5 * time.Minute},
		{1 << 40, false, time.Hour},
		{1 << 40, true, 6 * time.Minute},
	} {
		if got := findPatience(c.size, time.Hour, c.isAwaited); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
