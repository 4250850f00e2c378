package table

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestSteadyDeletesForceFewFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openForDeletes(t, PebbleConfig{Dir: "db", FS: vfs.NewMem()})
		stopWatching(p)
		p.deletes.collecting.Go(func() { p.deletes.watchGarbage(garbagePause, p.deletes.compactAll) })
		time.Sleep(garbagePause / 2)
		for range mostBusyLooks - 2 {
			writeUnlisted(t, p, 10, func(row int) bool { return row == 0 })
			p.deletes.deleted.Add(leastGarbage / largeRow / (burstShare + 1))
			time.Sleep(garbagePause)
		}
		if flushes := p.db.Metrics().Flush.Count; flushes != 1 {
			t.Errorf("%d flushes while the deletes go on", flushes)
		}
		time.Sleep(2 * garbagePause)
		if flushes := p.db.Metrics().Flush.Count; flushes != 2 {
			t.Errorf("%d flushes after their end", flushes)
		}
	})
}
