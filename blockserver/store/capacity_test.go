package store_test

import (
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// filler stores different blocks of random bytes.
type filler struct {
	t     *testing.T
	store *store.Store
	size  int
	next  uint64
	held  []protocol.Hash
}

func newFiller(t *testing.T, cfg store.Config, size int) *filler {
	t.Helper()
	s, err := openRegistered(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return &filler{t: t, store: s, size: size}
}

// put stores one more block and returns the error's kind; 0 if it succeeds.
func (f *filler) put(ordered bool) protocol.Kind {
	f.t.Helper()
	f.next++
	plain := storetest.Random(f.next, f.size)
	r := store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1, Ordered: ordered}
	_, err := f.store.Put(f.t.Context(), r)
	switch kind := protocol.KindOf(err); {
	case err == nil:
		f.held = append(f.held, r.Hash)
		return 0
	case kind == protocol.Full:
		return kind
	}
	f.t.Fatal(f.next, protocol.KindOf(f.store.CheckRoom(r.Hash)))
	return 0
}

// putUntilFull stores blocks until one is refused, and returns how many were stored.
func (f *filler) putUntilFull(ordered bool) (count int) {
	f.t.Helper()
	for f.put(ordered) == 0 {
		count++
	}
	return count
}

// deleteBlocks deletes n blocks, which must work even on a full disk.
func (f *filler) deleteBlocks(n int) {
	f.t.Helper()
	for _, h := range f.held[:n] {
		if d, err := f.store.Delete(f.t.Context(), h, version(2)); err != nil || d.Kept {
			f.t.Fatalf("deleting on a full disk: %+v, %v", d, err)
		}
	}
	f.held = f.held[n:]
}

func (f *filler) isFull() bool { return f.store.Disks()[0].Full }

// TestMarks fills a disk and empties it again. Clients are refused first, copies ordered by
// the leader later, and both until the disk is below the low mark. Operations that need no
// space always work.
func TestMarks(t *testing.T) { onBothKindsOfDisk(t, testMarks) }

func testMarks(t *testing.T, keys atrest.Keys) {
	for _, limit := range []string{"file system", "capacity"} {
		t.Run(limit, func(t *testing.T) {
			dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 20})}
			if limit == "capacity" {
				dir.FS, dir.Capacity = crashfs.New(crashfs.Config{Capacity: 1 << 30}), 1<<20
			}
			f := newFiller(t, store.Config{Keys: keys, Dirs: []store.Dir{dir}, Marks: store.Marks{High: 80, Low: 50, Reserve: 20}}, 10_000)
			if n := f.putUntilFull(false); n < 58 || n > 63 || !f.isFull() {
				t.Fatalf("%d blocks of a hundredth were taken below 60%%, full %v", n, f.isFull())
			}
			if kind := protocol.KindOf(f.store.CheckRoom(protocol.Hash{1})); kind != protocol.Full {
				t.Fatalf("a block to come is refused as %v", kind)
			}
			if n := f.putUntilFull(true); n < 18 || n > 22 {
				t.Fatalf("%d more were taken on order", n)
			}
			h := f.held[len(f.held)-1]
			if _, err := f.store.Touch(t.Context(), h, version(9)); err != nil || f.store.CheckRoom(h) != nil {
				t.Fatalf("a touch on a full disk: %v, %v", err, f.store.CheckRoom(h))
			}
			if _, isRefusing := f.store.RoomFor(&store.PutRequest{Ordered: true}, f.size); !isRefusing {
				t.Fatal("a full disk offers space for orders")
			}
			f.deleteBlocks(25)
			if !f.isFull() || f.put(false) != protocol.Full {
				t.Fatal("a client's block was taken above the low mark")
			}
			f.deleteBlocks(12)
			if room, isRefusing := f.store.RoomFor(&store.PutRequest{Ordered: true}, f.size); isRefusing || room == 0 {
				t.Fatal("the freed space is not offered for orders")
			}
			if f.isFull() || f.put(false) != 0 || f.put(true) != 0 {
				t.Fatal("below the low mark the disk still is full")
			}
		})
	}
}

func TestMarksThatMakeNoSense(t *testing.T) {
	for _, m := range []store.Marks{{High: 101, Low: 1}, {High: 50, Low: 60}, {High: 50, Low: 49, Reserve: 2}, {High: 5, Reserve: 5}, {Low: 7}} {
		if err := m.Check(); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%+v: %v", m, err)
		}
	}
	if err := store.DefaultMarks.Check(); err != nil {
		t.Error(err)
	}
}

// TestCapacityAboveTheDisks: a configured capacity that is larger than the disk is a
// mistake, or belongs to another disk. It is refused before anything is written.
func TestCapacityAboveTheDisks(t *testing.T) {
	dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 20}), Capacity: 1<<20 + 1}
	if _, err := store.Open(store.Config{Dirs: []store.Dir{dir}}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Fatalf("opened with %v", err)
	}
	if _, err := dir.FS.Stat("data/ashlar-disk.json"); err == nil {
		t.Fatal("the refused disk was formatted")
	}
	dir.Capacity--
	newFiller(t, store.Config{Dirs: []store.Dir{dir}}, 1000).put(false)
}

// TestFoldersOfOneFileSystemShare: two folders on one file system report the same free
// space, and each gets its part of the blocks.
func TestFoldersOfOneFileSystemShare(t *testing.T) {
	at := t.TempDir()
	dirs := []store.Dir{{Path: filepath.Join(at, "one")}, {Path: filepath.Join(at, "two")}}
	s, err := openRegistered(store.Config{Dirs: dirs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	f := &filler{t: t, store: s, size: 100_000}
	for range 10 {
		f.put(false)
	}
	for _, d := range s.Disks() {
		if d.Used < 4*100_000 {
			t.Errorf("%s holds %d of 1,000,000 bytes", d.Path, d.Used)
		}
	}
}

// interruptedFS calls interrupt during the next look at its space.
type interruptedFS struct {
	durable.FS
	interrupt atomic.Pointer[func()]
}

func (fs *interruptedFS) Space() (durable.Space, error) {
	if interrupt := fs.interrupt.Swap(nil); interrupt != nil {
		(*interrupt)()
	}
	return fs.FS.Space()
}

func TestWritesThatChooseOneDiskAtOnceKeepItsWatermark(t *testing.T) {
	const large, small = 100_000, 90_000
	for _, ordered := range []bool{false, true} {
		second := &interruptedFS{FS: crashfs.New(crashfs.Config{Capacity: 1 << 30})}
		dirs := []store.Dir{
			{Path: "first", FS: crashfs.New(crashfs.Config{Capacity: 1 << 30}), Capacity: large},
			{Path: "second", FS: second, Capacity: small},
		}
		// Each disk has space for two such blocks, but its watermarks allow only one.
		f := newFiller(t, store.Config{Dirs: dirs, Marks: store.Marks{High: 80, Low: 70, Reserve: 2}}, 44_000)
		// By then, the first write has found the first disk empty.
		second.interrupt.Store(new(func() { f.put(ordered) }))
		f.put(ordered)
		if first, second := f.store.Disk(0).Blocks, f.store.Disk(1).Blocks; first != 1 || second != 1 {
			t.Errorf("ordered %t: the disks have %d and %d blocks", ordered, first, second)
		}
	}
}
