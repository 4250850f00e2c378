package store_test

import (
	"io"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// unlocked is a disk that several stores may open, as if the process of each earlier one had
// been killed.
type unlocked struct{ durable.FS }

func (unlocked) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// TestGrowth stores 1,200 small blocks, or as many as ASHLAR_BLOCKS says, and reports how long
// the parts of a blockserver's life take with them. Afterwards all blocks must be there.
func TestGrowth(t *testing.T) {
	tier.Need(t, tier.CI)
	const writers, stages = 64, 10
	blocks := 1200
	if s := os.Getenv("ASHLAR_BLOCKS"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		blocks = n
	}
	dir := t.TempDir()
	open := func(stop string) *store.Store {
		disk, err := durable.OpenReal(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = disk.Close() })
		begun := time.Now()
		s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: dir, FS: unlocked{disk}}}})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("start after %s: %v", stop, time.Since(begun).Round(time.Millisecond))
		return s
	}
	s := open("formatting")
	for stage := range stages {
		begun := time.Now()
		var all sync.WaitGroup
		for w := range writers {
			all.Go(func() {
				for n := stage*blocks/stages + w; n < (stage+1)*blocks/stages; n += writers {
					if _, err := putBlock(s, storetest.Random(uint64(n), 100), 1); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		t.Logf("%d blocks: %.0f/s, %d MiB in use", (stage+1)*blocks/stages, float64(blocks/stages)/time.Since(begun).Seconds(), heapInUse()>>20)
	}
	for _, stop := range []string{"a kill", "a clean stop"} {
		s = open(stop) // the store of before a kill is never closed
		expectInventory(t, s, blocks)
		if st := s.Disk(0); st.Blocks != uint64(blocks) {
			t.Errorf("after %s, the disk counts %d blocks", stop, st.Blocks)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func heapInUse() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}

// expectInventory reads all pages of the inventory, which must have this many blocks.
func expectInventory(t *testing.T, s *store.Store, want int) {
	t.Helper()
	begun, found, pages := time.Now(), 0, 0
	var after protocol.Hash
	for more := true; more; pages++ {
		var items []store.Info
		var err error
		if items, after, more, err = s.List(t.Context(), after, protocol.MaxInventoryPage); err != nil {
			t.Fatal(err)
		}
		found += len(items)
	}
	t.Logf("inventory of %d blocks: %v, %d pages", found, time.Since(begun).Round(time.Millisecond), pages)
	if found != want {
		t.Errorf("the inventory has %d of %d blocks", found, want)
	}
}
