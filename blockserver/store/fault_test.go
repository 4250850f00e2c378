package store_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

var errIO error = syscall.EIO

// expected are the errors that operations may return while a disk fails, and the states
// that a block may then be in.
var expected = map[protocol.Kind]bool{
	0: true, protocol.Disk: true, protocol.Full: true, protocol.NotFound: true, protocol.Quarantined: true,
}

// runEveryStep runs every step of a script, even after one has failed. It returns the first
// error that a failing disk does not explain.
func (w *world) runEveryStep() error {
	if err := runInOrder(w.open, w.register); err != nil {
		return checkExpectedKind(err)
	}
	for i, step := range w.scriptSteps() {
		if err := checkExpectedKind(step()); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
		if w.store == nil {
			return nil
		}
	}
	return checkExpectedKind(w.store.Close())
}

func checkExpectedKind(err error) error {
	if kind := protocol.KindOf(err); !expected[kind] {
		return fmt.Errorf("kind %s: %w", kind, err)
	}
	return nil
}

// TestFaultAnywhere makes one operation fail, each in turn, with EIO or ENOSPC, before or
// after its effect. The test then continues, and also crashes the disk. Every response must be
// true or a typed error.
func TestFaultAnywhere(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, testFaultAnywhere)
}

func testFaultAnywhere(t *testing.T, keys atrest.Keys) {
	p := newPlaysWith(t, keys)[1]
	p.script, p.strict = (*world).runEveryStep, false
	offset := chance.New(t).IntN(9)
	for n, op := range p.recordOps(t) {
		for i, fault := range []crashfs.Fault{{Err: errIO}, {Err: errIO, After: true}, {Err: syscall.ENOSPC}} {
			if !isThorough() && (n+offset)%9 != 3*i {
				continue
			}
			if fault.Err == syscall.ENOSPC && !op.Verb.Changes() {
				continue
			}
			w, err := p.run(t, failAt(op.Index, fault.Err, fault.After))
			if err != nil {
				t.Fatalf("%+v at %+v: %v", fault, op, err)
			}
			w.disk.SetHook(nil)
			w.disk = w.disk.Crash(uint64(i * op.Index))
			if err := w.checkAfterCrash(); err != nil {
				t.Fatalf("%+v at %+v, then a crash: %v", fault, op, err)
			}
		}
	}
}

// TestCountsAfterAFailedRemoval: a delete or a move to quarantine fails, but the disk still works. The
// block keeps its file, so the counts are right after a power cut, whatever came next.
func TestCountsAfterAFailedRemoval(t *testing.T) { onBothKindsOfDisk(t, testCountsAfterAFailedRemoval) }

func testCountsAfterAFailedRemoval(t *testing.T, keys atrest.Keys) {
	removals := []func(*world) error{
		func(w *world) error { return w.delete(0, 5) }, func(w *world) error { return w.quarantine(0) },
	}
	for i, fail := range removals {
		for n, next := range append(removals, func(w *world) error { return w.touch(0, 6) }, func(*world) error { return nil }) {
			w := &world{t: t, keys: keys, disk: crashfs.New(crashfs.Config{}), strict: true}
			if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }, func() error { return w.put(1, 4) }); err != nil {
				t.Fatal(err)
			}
			w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb == crashfs.VerbRemove || op.Verb == crashfs.VerbRename {
					return &crashfs.Fault{Err: syscall.EMFILE}
				}
				return nil
			})
			if err := fail(w); protocol.KindOf(err) != protocol.Disk {
				t.Fatalf("removal %d: %v", i, err)
			}
			w.disk.SetHook(nil)
			if err := next(w); err != nil {
				t.Fatal(err)
			}
			w.disk = w.disk.Crash(0)
			if err := w.checkAfterCrash(); err != nil {
				t.Errorf("removal %d fails, then step %d: %v", i, n, err)
			}
		}
	}
}

// TestCountsAfterAFullSync: the journal notes a large block, but its file finds no space when it is synced. The
// counts are right after a power cut, whenever it comes, and whatever came next.
func TestCountsAfterAFullSync(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, testCountsAfterAFullSync)
}

func testCountsAfterAFullSync(t *testing.T, keys atrest.Keys) {
	nexts := []func(*world) error{
		func(*world) error { return nil }, func(w *world) error { return w.put(1, 4) }, func(w *world) error { return w.delete(1, 9) },
	}
	begin := newPlaysWith(t, keys)[1]
	for n, next := range nexts {
		for cut := 0; ; cut++ {
			w := &world{t: t, keys: keys, disk: begin.disk(), strict: true}
			if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }); err != nil {
				t.Fatal(err)
			}
			full, changes := true, 0
			w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb.Changes() {
					changes++
				}
				switch {
				case changes > cut:
					return &crashfs.Fault{Err: crashfs.ErrCrashed}
				case full && op.Verb == crashfs.VerbSync && strings.HasPrefix(op.Name, "tmp/"):
					full = false
					return &crashfs.Fault{Err: syscall.ENOSPC}
				}
				return nil
			})
			err := w.put(1, 4)
			if protocol.KindOf(err) == protocol.Full {
				err = next(w)
			}
			w.disk = w.disk.Crash(uint64(cut))
			if err := w.checkAfterCrash(); err != nil {
				t.Fatalf("step %d comes next, power cut after %d changes: %v", n, cut, err)
			}
			if err == nil {
				break
			}
		}
	}
}

// lateJournal is a disk that fails when the second half of its journal is written, but not before
// ashlar-acks has the counts of the first half.
type lateJournal struct {
	durable.FS
	counted chan struct{}
}

type lateFile struct {
	durable.File
	before, after func() error
}

func (l lateJournal) OpenUpdate(name string) (durable.File, error) {
	file, err := l.FS.OpenUpdate(name)
	late := lateFile{file, func() error { return nil }, func() error { return nil }}
	switch name {
	case "data/ashlar-journal-1":
		late.before = func() error { <-l.counted; return errIO }
	case "data/ashlar-acks":
		writes := 0
		late.after = func() error {
			if writes++; writes == 2 { // the first write is that of the start
				close(l.counted)
			}
			return nil
		}
	}
	return late, err
}

func (f lateFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.before(); err != nil {
		return 0, err
	}
	n, err := f.File.WriteAt(b, off)
	return n, errors.Join(err, f.File.Sync(), f.after())
}

// TestCountsWhenTheDiskFailsAfterAFailedRemoval: the counts without a block are durable, but not that
// its removal has failed. So the next start counts the files.
func TestCountsWhenTheDiskFailsAfterAFailedRemoval(t *testing.T) {
	const blocks = smallJournal/4096 - 1
	disk := crashfs.New(crashfs.Config{})
	if err := openSmall(t, disk).Close(); err != nil { // the journal's files are there
		t.Fatal(err)
	}
	s, err := tryOpenSmall(lateJournal{disk, make(chan struct{})})
	if err != nil {
		t.Fatal(err)
	}
	storeAll(t, s, blocks)
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRemove {
			return &crashfs.Fault{Err: syscall.EMFILE}
		}
		return nil
	})
	if _, err := s.Delete(t.Context(), protocol.HashOf(storetest.Random(0, 500)), version(9)); protocol.KindOf(err) != protocol.Disk {
		t.Fatal(err)
	}
	disk.SetHook(nil)
	disk = disk.Crash(0)
	_ = s.Close()
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, blocks)
	if d := s.Disk(0); d.Blocks != blocks {
		t.Errorf("%d blocks of %d are counted", d.Blocks, blocks)
	}
}

// TestHighestSeenCoversTheQuarantine: a disk without a journal fails when it counts a touch. Then the
// copy is moved to quarantine, so no block file has its version any more.
func TestHighestSeenCoversTheQuarantine(t *testing.T) {
	w := &world{t: t, disk: crashfs.New(crashfs.Config{}), wrap: bare}
	if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }); err != nil {
		t.Fatal(err)
	}
	w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbWrite && op.Name == "data/ashlar-acks" {
			return &crashfs.Fault{Err: errIO}
		}
		return nil
	})
	if err := w.touch(0, 9); protocol.KindOf(err) != protocol.Disk {
		t.Fatal(err)
	}
	if err := w.quarantine(0); err != nil {
		t.Fatal(err)
	}
	w.disk.SetHook(nil)
	w.disk = w.disk.Crash(0)
	if err := w.open(); err != nil {
		t.Fatal(err)
	}
	defer w.store.Close()
	if err := w.checkCounts(); err != nil {
		t.Error(err)
	}
}

// TestFaultForEver makes the disk fail from some operation on. No acknowledgement that the
// store gives after that may be false.
func TestFaultForEver(t *testing.T) {
	tier.Need(t, tier.CI)
	p := newPlays(t)[1]
	p.script, p.strict = (*world).runEveryStep, false
	ops := p.recordOps(t)
	for i := 0; i < len(ops); i += 3 {
		w, err := p.run(t, func(op crashfs.Op) *crashfs.Fault {
			if op.Index < ops[i].Index {
				return nil
			}
			return &crashfs.Fault{Err: []error{errIO, syscall.ENOSPC}[i%2], After: op.Index%2 == 0}
		})
		if err != nil {
			t.Fatalf("from %+v on: %v", ops[i], err)
		}
		w.disk.SetHook(nil)
		w.disk = w.disk.Crash(uint64(i))
		if err := w.checkAfterCrash(); err != nil {
			t.Fatalf("from %+v on, then a crash: %v", ops[i], err)
		}
	}
}

// TestFailedSyncIsFinal: a disk whose sync has failed acknowledges nothing more. The other
// disk takes new blocks at once, and blocks of the failed one are stored there again at
// higher versions.
func TestFailedSyncIsFinal(t *testing.T) {
	bad, good := crashfs.New(crashfs.Config{Capacity: 1 << 30}), crashfs.New(crashfs.Config{Capacity: 1 << 29})
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "bad", FS: bad}, {Path: "good", FS: good}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	put := func(block int, counter uint64) (protocol.Claim, error) {
		plain := crashBlocks[block]
		return s.Put(t.Context(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(counter), Body: plain, PlainSize: -1})
	}
	if c, err := put(0, 9); err != nil || c.Disk != 0 {
		t.Fatalf("%+v, %v: the roomier disk comes first", c, err)
	}
	syncs := 0
	bad.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbSync {
			syncs++
			return &crashfs.Fault{Err: errIO}
		}
		return nil
	})
	acks := s.Disk(1).Acks
	if c, err := put(1, 4); err != nil || c.Disk != 1 || c.Ack != acks+1 || c.Version != version(4) {
		t.Fatalf("the other disk: %+v, %v", c, err)
	}
	if tmp, err := bad.ReadDir("tmp"); err != nil || len(tmp) > 0 {
		t.Fatalf("tmp holds %v, %v", tmp, err)
	}
	if _, err := s.Touch(t.Context(), protocol.HashOf(crashBlocks[0]), version(10)); protocol.KindOf(err) != protocol.Disk {
		t.Fatalf("a touch on the failed disk answers %v", err)
	}
	if c, err := put(0, 2); err != nil || c.Disk != 1 || c.Version.Less(version(9)) {
		t.Fatalf("stored again: %+v, %v", c, err)
	}
	if c, err := s.Touch(t.Context(), protocol.HashOf(crashBlocks[0]), version(11)); err != nil || c.Disk != 1 || c.Version != version(11) {
		t.Fatalf("a touch of the good copy: %+v, %v", c, err)
	}
	if states := s.Disks(); syncs != 1 || states[0].Failure == nil || states[1].Failure != nil {
		t.Fatalf("%d syncs, %+v", syncs, states)
	}
}

// TestFullDisk fills the file system itself.
func TestFullDisk(t *testing.T) { onBothKindsOfDisk(t, testFullDisk) }

func testFullDisk(t *testing.T, keys atrest.Keys) {
	w := &world{t: t, keys: keys, disk: crashfs.New(crashfs.Config{Capacity: 20 << 10})}
	if err := runInOrder(w.open, w.register); err != nil {
		t.Fatal(err)
	}
	defer w.store.Close()
	full := 0
	for i := range uint64(20) {
		plain := storetest.Random(i, 2000)
		_, err := w.store.Put(t.Context(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1})
		switch protocol.KindOf(err) {
		case 0:
		case protocol.Full:
			full++
		default:
			t.Fatal(err)
		}
	}
	tmp, err := w.disk.ReadDir("tmp")
	if d := w.store.Disks()[0]; full == 0 || full == 20 || d.Failure != nil || len(tmp) > 0 || err != nil {
		t.Fatalf("%d of 20 found no space; %+v; tmp %v, %v", full, d, tmp, err)
	}
	if err := w.checkCounts(); err != nil {
		t.Fatal(err)
	}
}

// TestRetire: a node continues without a disk that has failed. Blocks on that disk can still
// be read. If only that disk may have a block, a delete or verify responds that the node
// does not know.
func TestRetire(t *testing.T) {
	for _, fault := range []error{syscall.EROFS, errIO} {
		bad, good := crashfs.New(crashfs.Config{Capacity: 1 << 30}), crashfs.New(crashfs.Config{Capacity: 1 << 29})
		s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "bad", FS: bad}, {Path: "good", FS: good}}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		put := func(block int) (protocol.Claim, error) {
			plain := crashBlocks[block]
			return s.Put(t.Context(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(9), Body: plain, PlainSize: -1})
		}
		if c, err := put(0); err != nil || c.Disk != 0 || s.CanRetireDisks() {
			t.Fatalf("%+v, %v", c, err)
		}
		bad.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb.Changes() {
				return &crashfs.Fault{Err: fault}
			}
			return nil
		})
		if c, err := put(1); err != nil || c.Disk != 1 || !s.CanRetireDisks() {
			t.Fatalf("%v: the other disk does not take over: %+v, %v", fault, c, err)
		}
		select {
		case <-s.DiskFailures():
		default:
			t.Fatal("nobody is told")
		}
		s.EndRegistration()
		s.RetireFailedDisks()
		if err := s.SetRegistration(storetest.Cluster, storetest.Node, 2, []uint32{0}); err != nil || s.CanRetireDisks() {
			t.Fatal(err)
		}
		there := protocol.HashOf(crashBlocks[0])
		if b, err := s.Get(t.Context(), there); err != nil || b.Close() != nil {
			t.Fatalf("what can be read is not: %v", err)
		}
		if _, err := s.Verify(t.Context(), there); !store.MayBeOnMissingDisk(err) {
			t.Fatalf("verify: %v", err)
		}
		if _, err := s.Delete(t.Context(), there, version(99)); !store.MayBeOnMissingDisk(err) {
			t.Fatalf("delete: %v", err)
		}
		if items, _, _, err := s.List(t.Context(), protocol.Hash{}, 10); err != nil || len(items) != 1 {
			t.Fatalf("list: %+v, %v", items, err)
		}
		if c, err := put(0); err != nil || c.Disk != 0 || c.Incarnation != 2 {
			t.Fatalf("stored again: %+v, %v", c, err)
		}
		if _, err := s.Verify(t.Context(), there); err != nil {
			t.Fatalf("the new copy: %v", err)
		}
	}
}
