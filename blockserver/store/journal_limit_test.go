package store_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// aroundTheLimit has blocks that a journal of the default size takes, and as its last, one that it does not take.
var aroundTheLimit = [][]byte{storetest.Random(1, 500), storetest.Random(2, 128<<10), storetest.Random(3, 319<<10), storetest.Random(4, 320<<10)}

func openDefault(t *testing.T, disk durable.FS, keys atrest.Keys) *store.Store {
	t.Helper()
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}, Keys: keys})
	noError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestOnlyBlocksAboveTheLimitSyncTheirFiles(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openDefault(t, disk, atrest.Keys{})
	for i, plain := range aroundTheLimit {
		var own, journal int
		disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb.Syncs() && strings.Contains(op.Name, "ashlar-journal") {
				journal++
			} else if op.Verb.Syncs() {
				own++
			}
			return nil
		})
		_, err := putBlock(s, plain, 1)
		noError(t, err)
		if isLarge := i == len(aroundTheLimit)-1; journal != 1 || (own > 0) != isLarge {
			t.Errorf("%d bytes take %d syncs of the journal, and %d others", len(plain), journal, own)
		}
	}
}

// TestCrashAroundTheLimit cuts the power at each change of the disk. The other crash tests have a smaller journal.
func TestCrashAroundTheLimit(t *testing.T) {
	onBothKindsOfDisk(t, func(t *testing.T, keys atrest.Keys) {
		formatted := crashfs.New(crashfs.Config{})
		noError(t, openDefault(t, formatted, keys).Close())
		run := func(hook func(crashfs.Op) *crashfs.Fault) (disk *crashfs.FS, acknowledged [][]byte) {
			disk = formatted.SyncedCopy()
			s := openDefault(t, disk, keys)
			disk.SetHook(hook)
			for _, plain := range aroundTheLimit {
				if _, err := putBlock(s, plain, 1); err != nil {
					break
				}
				acknowledged = append(acknowledged, plain)
			}
			disk.SetHook(nil)
			return disk, acknowledged
		}
		var ops []crashfs.Op
		run(func(op crashfs.Op) *crashfs.Fault {
			ops = append(ops, op)
			return nil
		})
		random := chance.New(t)
		for _, op := range append(sample(t, selectChanges(ops)), crashfs.Op{Index: -1}) { // The last cut follows all puts.
			disk, acknowledged := run(failAt(op.Index, crashfs.ErrCrashed, random.IntN(2) == 0))
			for _, seed := range []uint64{0, random.Uint64()} {
				disk = disk.Crash(seed)
				expectBlocks(t, openDefault(t, disk, keys), acknowledged)
			}
		}
	})
}

func expectBlocks(t *testing.T, s *store.Store, blocks [][]byte) {
	t.Helper()
	for _, plain := range blocks {
		if _, err := s.Verify(t.Context(), protocol.HashOf(plain)); err != nil {
			t.Fatalf("an acknowledged block of %d bytes: %v", len(plain), err)
		}
	}
}

// mostlyTaken is a large file system, and so gets a journal of the default size. Other programs have taken most of it.
type mostlyTaken struct{ durable.FS }

func (f mostlyTaken) Space() (durable.Space, error) {
	space, err := f.FS.Space()
	space.Total = 1 << 40
	return space, err
}

// TestFullDiskAroundTheLimit lets the disk run full at different places: in a block's file, or while the journal grows.
func TestFullDiskAroundTheLimit(t *testing.T) {
	for _, free := range []uint64{200 << 10, 500 << 10, 1 << 20, 3 << 20} {
		disk := crashfs.New(crashfs.Config{Capacity: 4 << 20})
		s := openDefault(t, mostlyTaken{disk}, atrest.Keys{})
		fill(t, disk, free)
		var mu sync.Mutex
		var acknowledged [][]byte
		var puts sync.WaitGroup
		const blocks = 24
		for i := range blocks {
			puts.Go(func() {
				plain := storetest.Random(uint64(i), len(aroundTheLimit[i%len(aroundTheLimit)]))
				_, err := putBlock(s, plain, 1)
				mu.Lock()
				defer mu.Unlock()
				if err == nil {
					acknowledged = append(acknowledged, plain)
				} else if protocol.KindOf(err) != protocol.Full {
					t.Error(err)
				}
			})
		}
		puts.Wait()
		if failure := s.Disk(0).Failure; failure != nil || len(acknowledged) == blocks {
			t.Fatalf("%d free bytes took %d blocks; the disk's failure is %v", free, len(acknowledged), failure)
		}
		expectBlocks(t, openDefault(t, disk.Crash(0), atrest.Keys{}), acknowledged)
	}
}
