package table

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
)

const garbageRows, garbageRowSize = 6000, 3000

// writeUnlisted sets the chosen rows of a table that no client lists, or deletes them if size is 0.
func writeUnlisted(t *testing.T, p *database, size int, isChosen func(row int) bool) {
	var batch []state.Mutation
	for i := range garbageRows {
		if isChosen(i) {
			batch = append(batch, state.Mutation{Key: fmt.Appendf(nil, "\x01%08d", i), Value: securerandom.Bytes(size), Delete: size == 0})
		}
	}
	if err := p.Write(batch); err != nil {
		t.Fatal(err)
	}
}

func fillUnlisted(t *testing.T, fs vfs.FS) *database {
	p := openForDeletes(t, PebbleConfig{Dir: "db", FS: fs})
	writeUnlisted(t, p, garbageRowSize, func(int) bool { return true })
	p.deletes.compactAll()
	stopWatching(p)
	return p
}

// stopWatching ends the table's own watchGarbage, which would do the work of the one that a test starts.
func stopWatching(p *database) {
	p.deletes.stop()
	p.deletes.life, p.deletes.end = context.WithCancel(context.Background())
}

func awaitHalfSize(t *testing.T, p *database) {
	p.deletes.collecting.Go(func() { p.deletes.watchGarbage(time.Millisecond, p.deletes.compactAll) })
	wait.Until(t, "the table has shrunk", func() bool { return p.db.Metrics().Total().TablesSize < garbageRows*garbageRowSize/2 })
}

func TestScatteredDeletesFreeTheirSpace(t *testing.T) {
	tier.Need(t, tier.CI)
	p := fillUnlisted(t, vfs.NewMem())
	writeUnlisted(t, p, 0, func(row int) bool { return row%4 != 0 })
	awaitHalfSize(t, p)
}

func TestDeletesBeforeARestartFreeTheirSpace(t *testing.T) {
	tier.Need(t, tier.CI)
	fs := vfs.NewMem()
	p := fillUnlisted(t, fs)
	writeUnlisted(t, p, 0, func(row int) bool { return row%4 != 0 })
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	p, err := openDatabase(PebbleConfig{Dir: "db", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	stopWatching(p)
	awaitHalfSize(t, p)
}

// The space can run out before a pass has reached the deleted rows.
func TestAnUnfinishedCompactionIsRepeated(t *testing.T) {
	tier.Need(t, tier.CI)
	p := fillUnlisted(t, vfs.NewMem())
	writeUnlisted(t, p, 0, func(row int) bool { return row%4 != 0 })
	var passes atomic.Int32
	giveUp := func() bool {
		passes.Add(1)
		return false
	}
	p.deletes.collecting.Go(func() { p.deletes.watchGarbage(time.Millisecond, giveUp) })
	wait.Until(t, "a second pass", func() bool { return passes.Load() > 1 })
}

// Each look sees new deletes: a few, as from one overwrite a second, or a burst that never ends.
func TestDeletesThatGoOnDoNotKeepTheSpace(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, rowsPerLook := range []uint64{10, 100_000} {
		synctest.Test(t, func(t *testing.T) {
			p := fillUnlisted(t, vfs.NewMem())
			writeUnlisted(t, p, 0, func(row int) bool { return row%4 != 0 })
			p.Flush()
			p.deletes.collecting.Go(func() { p.deletes.watchGarbage(garbagePause, p.deletes.compactAll) })
			looks := 5
			if rowsPerLook > 1000 {
				looks += mostBusyLooks
			}
			for range 2 * looks {
				p.deletes.deleted.Add(rowsPerLook / 2)
				time.Sleep(garbagePause / 2)
			}
			if size := p.db.Metrics().Total().TablesSize; size >= garbageRows*garbageRowSize/2 {
				t.Errorf("with %d deletes between two looks, the table still has %d bytes", rowsPerLook, size)
			}
		})
	}
}
