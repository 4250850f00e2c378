package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// swap is a node whose old disk has all blocks, and which has got a new one. The new disk comes first, so that a lookup
// visits the disks against the direction of a move.
type swap struct {
	t        *testing.T
	keys     atrest.Keys
	wrap     func(durable.FS) durable.FS
	new, old *crashfs.FS
	oldID    protocol.ID
	// blocks are stored at their index plus one.
	blocks   [][]byte
	store    *store.Store
	reported atomic.Int64
}

func newSwap(t *testing.T, keys atrest.Keys, wrap func(durable.FS) durable.FS, blocks [][]byte) *swap {
	w := &swap{t: t, keys: keys, wrap: wrap, new: crashfs.New(crashfs.Config{}), old: crashfs.New(crashfs.Config{}), blocks: blocks}
	noError(t, w.open(w.old))
	w.oldID = w.store.Disk(0).ID
	for i, plain := range blocks {
		_, err := w.store.Put(t.Context(), sdkPut(plain, uint64(i+1)))
		noError(t, err)
	}
	noError(t, w.open(w.new, w.old))
	t.Cleanup(func() { _ = w.store.Close() })
	return w
}

func (w *swap) open(disks ...*crashfs.FS) error {
	if w.store != nil {
		_ = w.store.Close() // its disks may have crashed
	}
	cfg := store.Config{Journal: smallJournal, Keys: w.keys}
	for i, disk := range disks {
		dir := store.Dir{Path: fmt.Sprint("disk", i), FS: disk}
		if w.wrap != nil {
			dir.FS = w.wrap(disk)
		}
		cfg.Dirs = append(cfg.Dirs, dir)
	}
	s, err := store.Open(cfg)
	if err != nil {
		return err
	}
	w.store = s
	s.SetFeatureLevel(5)
	return s.SetRegistration(storetest.Cluster, storetest.Node, 1, []uint32{0, 1}[:len(s.Disks())])
}

func (w *swap) begin() error { return w.store.BeginDrain(w.t.Context(), w.oldID) }

func (w *swap) drain() error {
	return w.store.Drain(w.t.Context(), store.Mover{
		Admit:  func(context.Context, int) (func(), error) { return func() {}, nil },
		Report: func(context.Context, protocol.Hash) { w.reported.Add(1) },
	})
}

func (w *swap) remove() error { return w.store.RemoveDisk(w.t.Context(), w.oldID) }

// finish takes the steps that are left, and opens the node without its old disk.
func (w *swap) finish() error {
	if _, isRemoved := w.store.RemovedDisks()[w.oldID]; !isRemoved {
		if err := runInOrder(w.begin, w.drain, w.remove); err != nil {
			return err
		}
	}
	if err := w.open(w.new); err != nil {
		return err
	}
	return errors.Join(w.store.CheckNoDiskMissing(), w.checkBlocks())
}

// checkBlocks verifies that each block has its version and its frames.
func (w *swap) checkBlocks() error {
	for i, plain := range w.blocks {
		want := sdkPut(plain, uint64(i+1))
		b, err := w.store.Get(w.t.Context(), want.Hash)
		if err != nil {
			return fmt.Errorf("block %d: %w", i, err)
		}
		frames, err := b.AppendStored(nil)
		if err := errors.Join(err, b.Close()); err != nil {
			return fmt.Errorf("block %d: %w", i, err)
		}
		if b.Info.Version != want.Version || !bytes.Equal(frames, want.Body) {
			return fmt.Errorf("block %d has version %s, and %d bytes of frames instead of %d", i, b.Info.Version, len(frames), len(want.Body))
		}
	}
	// A move must not look like a version that the metadata has never had.
	if seen, want := w.store.HighestSeen(), version(uint64(len(w.blocks))); seen != want {
		return fmt.Errorf("the highest version is %s, not %s", seen, want)
	}
	return nil
}

// cutPowerAt makes both disks fail from their nth change on, and returns the count of changes.
func (w *swap) cutPowerAt(n int64, after bool) *atomic.Int64 {
	changes := new(atomic.Int64)
	hook := func(op crashfs.Op) *crashfs.Fault {
		if !op.Verb.Changes() {
			return nil
		}
		if now := changes.Add(1); now >= n {
			return &crashfs.Fault{Err: crashfs.ErrCrashed, After: after && now == n}
		}
		return nil
	}
	w.new.SetHook(hook)
	w.old.SetHook(hook)
	return changes
}

func TestASwapSurvivesACrashAnywhere(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, func(t *testing.T, keys atrest.Keys) {
		random, step := chance.New(t), int64(tier.Sample(7, 1, 1))
		for name, wrap := range map[string]func(durable.FS) durable.FS{"journal": nil, "journal without content": likeZFS, "no journal": bare} {
			start := newSwap(t, keys, wrap, crashBlocks[:])
			noError(t, start.store.Close())
			for cut, isCut := 1+random.Int64N(step), true; isCut; cut += step {
				w := &swap{t: t, keys: keys, wrap: wrap, new: start.new.SyncedCopy(), old: start.old.SyncedCopy(), oldID: start.oldID, blocks: start.blocks}
				noError(t, w.open(w.new, w.old))
				changes := w.cutPowerAt(cut, random.IntN(2) == 0)
				_ = runInOrder(w.begin, w.drain, w.remove)
				isCut = changes.Load() >= cut
				w.new, w.old = w.new.Crash(random.Uint64N(8)), w.old.Crash(random.Uint64N(8))
				noError(t, w.open(w.new, w.old))
				if err := runInOrder(w.store.CheckNoDiskMissing, w.checkBlocks, w.finish); err != nil {
					t.Fatalf("%s, power cut at change %d: %v", name, cut, err)
				}
				if d := w.store.Disk(0); d.Blocks != uint64(len(w.blocks)) {
					t.Fatalf("%s, power cut at change %d: the new disk counts %d blocks", name, cut, d.Blocks)
				}
				noError(t, w.store.Close())
			}
		}
	})
}

func manyBlocks(count int) (blocks [][]byte) {
	for i := range count {
		blocks = append(blocks, storetest.Random(uint64(i), 100+i%2*20_000))
	}
	return blocks
}

func TestADrainChangesNoAnswer(t *testing.T) {
	t.Parallel()
	const kept = 60
	all := manyBlocks(3 * kept)
	w := newSwap(t, atrest.Keys{}, nil, all[:2*kept])
	ctx, late := t.Context(), version(1000)
	noError(t, w.begin())
	var clients sync.WaitGroup
	clients.Go(func() {
		for i := range kept {
			_, touchErr := w.store.Touch(ctx, protocol.HashOf(all[i]), late)
			_, deleteErr := w.store.Delete(ctx, protocol.HashOf(all[kept+i]), late)
			_, putErr := w.store.Put(ctx, sdkPut(all[2*kept+i], late.Counter))
			if err := errors.Join(touchErr, deleteErr, putErr); err != nil {
				t.Error(err)
			}
		}
	})
	wait.Until(t, "the disk is drained", func() bool { return w.drain() == nil })
	clients.Wait()
	noError(t, w.remove(), w.open(w.new))
	for i, plain := range all {
		info, err := w.store.Verify(ctx, protocol.HashOf(plain))
		isRight := err == nil && info.Version == late
		if isDeleted := i/kept == 1; isDeleted {
			isRight = protocol.KindOf(err) == protocol.NotFound
		}
		if !isRight {
			t.Errorf("block %d: version %s, %v", i, info.Version, err)
		}
	}
}

// slowLookup is a disk on which the first lookup that misses a block or its folder is overtaken by a move.
type slowLookup struct {
	durable.FS
	overtake *atomic.Pointer[func()]
}

func (f slowLookup) pauseAfter(err error) {
	if !durable.IsAbsent(err) {
		return
	}
	if overtake := f.overtake.Swap(nil); overtake != nil {
		(*overtake)()
	}
}

func (f slowLookup) Open(name string) (durable.File, error) {
	file, err := f.FS.Open(name)
	f.pauseAfter(err)
	return file, err
}

func (f slowLookup) ReadDir(name string) ([]durable.Entry, error) {
	entries, err := f.FS.ReadDir(name)
	f.pauseAfter(err)
	return entries, err
}

func TestALookupFindsABlockThatMoves(t *testing.T) {
	t.Parallel()
	h := protocol.HashOf(crashBlocks[2])
	list := func(s *store.Store, r store.PageRequest) bool {
		page, err := s.ListPage(t.Context(), r)
		return err == nil && len(page.Items) == 1
	}
	for name, finds := range map[string]func(*store.Store) bool{
		"read": func(s *store.Store) bool {
			_, err := s.Stat(h)
			return err == nil
		},
		"listing":       func(s *store.Store) bool { return list(s, store.PageRequest{Limit: 9, NamesOnly: true}) },
		"chosen blocks": func(s *store.Store) bool { return list(s, store.PageRequest{Limit: 9, Chosen: []protocol.Hash{h}}) },
	} {
		var overtake atomic.Pointer[func()]
		w := newSwap(t, atrest.Keys{}, func(disk durable.FS) durable.FS { return slowLookup{disk, &overtake} }, crashBlocks[2:3])
		noError(t, w.begin())
		drained := make(chan error, 1)
		overtake.Store(new(func() {
			go func() { drained <- w.drain() }()
			wait.Until(t, "the move has ended, or waits", func() bool { return len(drained) > 0 || w.store.HasWaitingMove(h) })
		}))
		if !finds(w.store) {
			t.Errorf("the %s has missed the block", name)
		}
		noError(t, <-drained)
	}
}

func TestADrainWaitsForSpace(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, manyBlocks(10))
	noError(t, w.begin())
	w.new.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbCreate {
			return &crashfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	})
	err := w.drain()
	if state := w.store.Disk(1).Drain; protocol.KindOf(err) != protocol.Full || state.IsDone || !strings.Contains(state.Problem, "no space") {
		t.Fatalf("a drain to a full disk: %v, %+v", err, state)
	}
	if err := w.remove(); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Fatalf("the removal of a disk with blocks: %v", err)
	}
	noError(t, w.checkBlocks())
	w.new.SetHook(nil)
	noError(t, w.finish())
}

func TestADrainThatMovesAgainShowsNoProblem(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, manyBlocks(10))
	noError(t, w.begin())
	w.store.EndRegistration()
	if err := w.drain(); err == nil || w.store.Disk(1).Drain.Problem == "" {
		t.Fatalf("a drain of a node that is not registered: %v", err)
	}
	noError(t, w.store.SetRegistration(storetest.Cluster, storetest.Node, 2, []uint32{0, 1}))
	var atLastMove atomic.Pointer[store.DrainState]
	admit := func(context.Context, int) (func(), error) {
		atLastMove.Store(w.store.Disk(1).Drain)
		return func() {}, nil
	}
	noError(t, w.store.Drain(t.Context(), store.Mover{Admit: admit}))
	if problem := atLastMove.Load().Problem; problem != "" {
		t.Errorf("blocks move, but the drain is said to wait: %s", problem)
	}
}

func TestADrainToASmallDiskIsRefused(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, manyBlocks(10))
	noError(t, w.store.Close())
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "new", FS: w.new, Capacity: 50_000}, {Path: "old", FS: w.old}}})
	noError(t, err)
	defer s.Close()
	if err := s.BeginDrain(t.Context(), w.oldID); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a drain of 100 kB to a disk of 50 kB: %v", err)
	}
}

func TestADrainEncryptsButNeverDecrypts(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, crashBlocks[:])
	unused := w.store.Disk(0).ID
	noError(t, w.store.BeginDrain(t.Context(), unused), w.drain(), w.store.RemoveDisk(t.Context(), unused))
	w.keys, w.new = newKeys(), crashfs.New(crashfs.Config{})
	noError(t, w.open(w.new, w.old))
	if err := w.store.BeginDrain(t.Context(), w.store.Disk(0).ID); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a drain of an encrypted disk to an unencrypted one: %v", err)
	}
	noError(t, w.finish())
}

func TestADrainEndsIfTheNewDiskFails(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, manyBlocks(10))
	// The metaservers ignore the loss of a disk that has registered with a count of zero.
	if acks := w.store.Disk(0).Acks; acks == 0 {
		t.Error("nobody would miss the blocks that move to the new disk")
	}
	noError(t, w.begin())
	w.new.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb.Syncs() {
			return &crashfs.Fault{Err: errIO}
		}
		return nil
	})
	if err := w.drain(); err == nil {
		t.Fatal("the blocks have moved to a disk that cannot sync")
	}
	noError(t, w.drain(), w.checkBlocks())
	if old := w.store.Disk(1); old.Drain != nil || old.Blocks != 10 {
		t.Errorf("the old disk has %d blocks, and the drain %+v", old.Blocks, old.Drain)
	}
	_, err := w.store.Put(t.Context(), sdkPut([]byte("new"), 11))
	noError(t, err)
}

func TestADrainLeavesACorruptFileBehind(t *testing.T) {
	t.Parallel()
	for name, offset := range map[string]int64{"header": 0, "frames": 10_000} {
		w := newSwap(t, atrest.Keys{}, nil, crashBlocks[:])
		h := protocol.HashOf(crashBlocks[1])
		digits := h.String()
		file, err := w.old.OpenUpdate("data/" + digits[:2] + "/" + digits[2:4] + "/" + digits)
		noError(t, err)
		_, err = file.WriteAt([]byte("rot"), offset)
		noError(t, err, file.Close(), w.begin(), w.drain(), w.remove(), w.open(w.new))
		if _, err := w.store.Stat(h); protocol.KindOf(err) != protocol.Quarantined || w.reported.Load() != 1 {
			t.Errorf("bad %s: %v, and %d reports", name, err, w.reported.Load())
		}
		if claim, err := w.store.Put(t.Context(), sdkPut(crashBlocks[1], 1)); err != nil || claim.Version.Less(version(2)) {
			t.Errorf("bad %s: the repaired block has version %s: %v", name, claim.Version, err)
		}
	}
}

func TestADrainHandsOverTheFilesOfTheNode(t *testing.T) {
	t.Parallel()
	w := &swap{t: t, new: crashfs.New(crashfs.Config{}), old: crashfs.New(crashfs.Config{})}
	noError(t, w.open(w.old))
	w.oldID = w.store.Disk(0).ID
	ctx := t.Context()
	noError(t, w.store.SetFirstLock(ctx, version(3)), w.store.NoteStripes(ctx), w.store.RaiseHighestSeen(ctx, version(9)))
	noError(t, w.open(w.new, w.old), w.begin(), w.drain(), w.remove())
	noError(t, w.open(w.new.Crash(0)))
	defer w.store.Close()
	if s := w.store; s.FirstLock() != version(3) || !s.HasStripes() || s.HighestSeen() != version(9) {
		t.Errorf("first lock %s, stripes %t, highest version %s", s.FirstLock(), s.HasStripes(), s.HighestSeen())
	}
}

func TestACanceledDrainCanBeReversed(t *testing.T) {
	t.Parallel()
	w := newSwap(t, atrest.Keys{}, nil, crashBlocks[:])
	ctx, newID := t.Context(), w.store.Disk(0).ID
	noError(t, w.begin(), w.drain(), w.store.CancelDrain(ctx, w.oldID), w.store.BeginDrain(ctx, newID), w.drain())
	// The journal of the old disk has a delete of each block, and then the same version again.
	noError(t, w.open(w.new.Crash(0), w.old.Crash(0)), w.checkBlocks())
	if disks := w.store.Disks(); disks[0].Drain == nil || disks[1].Drain != nil || disks[0].Blocks > 0 {
		t.Errorf("after a restart, the disks are %+v", disks)
	}
}
