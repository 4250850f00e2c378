package table

import (
	"fmt"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
)

func openForDeletes(tb testing.TB, cfg PebbleConfig) *database {
	cfg.Create = true
	p, err := openDatabase(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = p.Close() })
	return p
}

// writeRows sets the rows 0, step, 2*step and so on of a folder of the bucket docs, or deletes them if size is 0.
func writeRows(tb testing.TB, p *database, folder string, rows, step, size int) {
	var batch []state.Mutation
	for i := range rows {
		batch = append(batch, state.Mutation{Key: fmt.Appendf(nil, "odocs\x00%s/%08d", folder, i*step), Value: securerandom.Bytes(size), Delete: size == 0})
		if len(batch) == 5000 || i == rows-1 {
			if err := p.Write(batch); err != nil {
				tb.Fatal(err)
			}
			batch = nil
		}
	}
}

// countDeadRows is no listing, so it causes no compaction.
func countDeadRows(tb testing.TB, p *database) int {
	it, err := p.db.NewIter(&pebble.IterOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	defer it.Close()
	for it.First(); it.Valid(); {
		it.Next()
	}
	steps := it.Stats().ForwardStepCount
	return steps[pebble.InternalIterCall] - steps[pebble.InterfaceCall]
}

func TestAMassDeleteIsCompactedUnasked(t *testing.T) {
	p := openForDeletes(t, PebbleConfig{Dir: "db", FS: vfs.NewMem()})
	p.deletes.gap = 10 * time.Millisecond
	writeRows(t, p, "z", 10, 1, 8)
	for range 2 {
		writeRows(t, p, "m", 2*maxDeadRows, 1, 8)
		writeRows(t, p, "m", 2*maxDeadRows, 1, 0)
		wait.Until(t, "no dead row is left", func() bool { return countDeadRows(t, p) == 0 })
		p.deletes.running.Wait()
	}
}

func TestFewOrScatteredDeletesAreNotCompacted(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, c := range map[string]struct{ rows, size, deleted int }{
		"few":       {maxDeadRows, 8, maxDeadRows},
		"scattered": {3 * (maxDeadRows + 1), maxBytesPerDelete / 2, maxDeadRows + 1},
	} {
		p := openForDeletes(t, PebbleConfig{Dir: "db", FS: vfs.NewMem()})
		p.deletes.gap = 10 * time.Millisecond
		writeRows(t, p, "m", c.rows, 1, c.size)
		if err := p.db.Flush(); err != nil {
			t.Fatal(err)
		}
		writeRows(t, p, "m", c.deleted, c.rows/c.deleted, 0)
		if p.deletes.running.Wait(); countDeadRows(t, p) < c.deleted {
			t.Errorf("%s deletes have caused a compaction", name)
		}
	}
}

func TestBurstsAreBounded(t *testing.T) {
	p := openForDeletes(t, PebbleConfig{Dir: "db", FS: vfs.NewMem()})
	for i := range 2 * maxBursts {
		p.deletes.noteWrite([]state.Mutation{{Key: fmt.Appendf(nil, "obucket%d\x00name", i), Delete: true}})
	}
	if n := len(p.deletes.bursts); n == 0 || n > maxBursts {
		t.Errorf("%d bursts", n)
	}
}

// BenchmarkFirstPageAfterMassDelete times the first page of a bucket that has lost the 300,000 rows before it. The page
// is asked for when the table is idle.
func BenchmarkFirstPageAfterMassDelete(b *testing.B) {
	const deleted, page = 300_000, 1000
	for _, kind := range []string{"no-delete", "not-compacted", "compacted"} {
		b.Run(kind, func(b *testing.B) {
			best := time.Duration(math.MaxInt64)
			for b.Loop() {
				p := openForDeletes(b, PebbleConfig{Dir: filepath.Join(b.TempDir(), "table")})
				if kind == "not-compacted" {
					p.deletes.stop()
				}
				writeRows(b, p, "z", page, 1, 100)
				if kind != "no-delete" {
					writeRows(b, p, "m", deleted, 1, 100)
					writeRows(b, p, "m", deleted, 1, 0)
				}
				p.deletes.running.Wait()
				begun, listed := time.Now(), 0
				if err := p.Scan([]byte("odocs\x00"), []byte("odocs\x01"), func(_, _ []byte) bool { listed++; return true }); err != nil || listed != page {
					b.Fatal(listed, err)
				}
				best = min(best, time.Since(begun))
			}
			b.ReportMetric(float64(best.Microseconds()), "µs/page")
		})
	}
}
