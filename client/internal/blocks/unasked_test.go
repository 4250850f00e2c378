package blocks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNewSmallBlocksGoUnasked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.wants = map[string]*pb.PrepareAnswer{"one": prepareAnswer(3, 2, 1), "other": prepareAnswer(3, 2, 1)}
		fresh, old := protocol.HashOf([]byte("fresh")), protocol.HashOf([]byte("old"))
		w.live[old] = true
		check := func(what, bucket string, h protocol.Hash, size, blocks, wantAsked int) {
			t.Helper()
			w.prepared = nil
			for range blocks {
				w.fleet.IsLoneBlockLive(t.Context(), bucket, h, size)
			}
			if len(w.prepared) != wantAsked {
				t.Errorf("%s: asked about %d of %d blocks, want %d", what, len(w.prepared), blocks, wantAsked)
			}
		}
		check("at first", "one", fresh, maxSmall, newInARow, newInARow)
		check("after many new ones", "one", fresh, maxSmall, 3*askEvery, 3)
		check("larger ones", "one", fresh, maxSmall+1, 5, 5)
		check("another bucket", "other", fresh, maxSmall, 5, 5)
		check("duplicates begin", "one", old, maxSmall, askEvery, 1)
		check("duplicates go on", "one", old, maxSmall, 100, 100)
		check("new ones again", "one", fresh, maxSmall, newInARow+1, newInARow)
		time.Sleep(askWithin)
		check("after a pause", "one", fresh, maxSmall, 2, 1)
	})
}
