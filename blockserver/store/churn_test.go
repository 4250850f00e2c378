package store_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// hand stores, touches and deletes blocks of its own, and knows what was acknowledged.
type hand struct {
	store *store.Store
	// kept are blocks that must be there, at this version or above; gone must not.
	kept map[protocol.Hash]protocol.Version
	gone map[protocol.Hash]bool
}

func newHand(s *store.Store) *hand {
	return &hand{s, map[protocol.Hash]protocol.Version{}, map[protocol.Hash]bool{}}
}

// churn continues until the power is cut, or for some steps.
func (h *hand) churn(first, steps uint64) {
	for i := first; i < first+steps; i++ {
		if errors.Is(h.step(i), crashfs.ErrCrashed) {
			return
		}
	}
}

// step stores a block, and may touch it, delete it, or store the one before again, which was
// deleted.
func (h *hand) step(i uint64) error {
	c, err := h.put(i, i+1)
	if err == nil && i%3 == 0 {
		var touched protocol.Claim
		if touched, err = h.store.Touch(context.Background(), c.Hash, version(i+5)); err == nil {
			h.kept[c.Hash] = touched.Version
		}
	}
	if err == nil && i%2 == 0 {
		err = h.delete(c.Hash, i+9)
	}
	if err == nil && i%4 == 3 {
		_, err = h.put(i-1, i+9)
	}
	return err
}

// put stores block i. Every fifth one is too large for the journal.
func (h *hand) put(i, counter uint64) (protocol.Claim, error) {
	size := 500
	if i%5 == 4 {
		size = 20_000
	}
	plain := storetest.Random(i, size)
	delete(h.gone, protocol.HashOf(plain))
	c, err := putBlock(h.store, plain, counter)
	if err == nil {
		h.kept[c.Hash] = c.Version
	}
	return c, err
}

func (h *hand) delete(hash protocol.Hash, below uint64) error {
	delete(h.kept, hash)
	got, err := h.store.Delete(context.Background(), hash, version(below))
	if err == nil && got.Kept {
		err = fmt.Errorf("a delete below %d keeps %s", below, got.Version)
	}
	for _, d := range h.store.Disks() {
		if d.Failure != nil {
			return err // what is absent on a disk that failed may come back
		}
	}
	if err == nil {
		h.gone[hash] = true
	}
	return err
}

// check compares what a store has after a power cut with what was acknowledged before.
func (h *hand) check(s *store.Store) error {
	for hash, v := range h.kept {
		if info, err := s.Verify(context.Background(), hash); err != nil || info.Version.Less(v) {
			return fmt.Errorf("%s was acknowledged at %s: %+v, %w", hash, v, info, err)
		}
	}
	for hash := range h.gone {
		if info, err := s.Verify(context.Background(), hash); protocol.KindOf(err) != protocol.NotFound {
			return fmt.Errorf("%s was deleted: %+v, %w", hash, info, err)
		}
	}
	return nil
}

// TestCutWhileTheJournalTurns cuts the power while many writers fill both halves of the journal
// in turns, with deletes and touches of blocks in it.
func TestCutWhileTheJournalTurns(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		disk := crashfs.New(crashfs.Config{Seed: seed})
		s := openSmall(t, disk)
		disk.SetHook(failAt(disk.CountOps()+30+int(seed)*9, crashfs.ErrCrashed, seed%2 == 0))
		hands := []*hand{newHand(s), newHand(s), newHand(s), newHand(s)}
		var all sync.WaitGroup
		for i, h := range hands {
			all.Go(func() { h.churn(uint64(i)*1000, 1000) })
		}
		all.Wait()
		disk = disk.Crash(seed)
		_ = s.Close()
		s = openSmall(t, disk)
		for _, h := range hands {
			if err := h.check(s); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// machine has two disks, and one power supply.
type machine struct {
	disks [2]*crashfs.FS

	mu      sync.Mutex
	changes int
	// cutAt is the number of the change at which the power fails. From change breakAt on, the
	// first disk cannot sync; 0 means that it always can.
	cutAt, breakAt int
}

func (m *machine) open() (*store.Store, error) {
	return openRegistered(store.Config{Dirs: []store.Dir{{Path: "one", FS: m.disks[0]}, {Path: "two", FS: m.disks[1]}}, Journal: smallJournal})
}

func (m *machine) hook(disk int) func(crashfs.Op) *crashfs.Fault {
	return func(op crashfs.Op) *crashfs.Fault {
		m.mu.Lock()
		defer m.mu.Unlock()
		if op.Verb.Changes() {
			m.changes++
		}
		switch {
		case m.changes > m.cutAt:
			return &crashfs.Fault{Err: crashfs.ErrCrashed, After: m.changes == m.cutAt+1 && m.cutAt%2 == 0}
		case disk == 0 && m.breakAt > 0 && m.changes > m.breakAt && op.Verb.Syncs():
			return &crashfs.Fault{Err: syscall.EIO}
		}
		return nil
	}
}

// TestCutWithTwoDisks cuts the power of a node with two disks at each change of either,
// while both work and after one of them has failed.
func TestCutWithTwoDisks(t *testing.T) {
	t.Parallel()
	blank := &machine{disks: [2]*crashfs.FS{crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{})}}
	s, err := blank.open()
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	step := tier.Sample(23, 1, 1)
	offset := chance.New(t).IntN(step)
	for _, breakAt := range []int{0, 70} {
		for cutAt := breakAt + offset; ; cutAt += step {
			m := &machine{disks: [2]*crashfs.FS{blank.disks[0].SyncedCopy(), blank.disks[1].SyncedCopy()}, cutAt: cutAt, breakAt: breakAt}
			s, err := m.open()
			if err != nil {
				t.Fatal(err)
			}
			h := newHand(s)
			for i, disk := range m.disks {
				disk.SetHook(m.hook(i))
			}
			h.churn(0, 24)
			used := 0
			for i, disk := range m.disks {
				if s.Disks()[i].Acks > 1 {
					used++
				}
				m.disks[i] = disk.Crash(uint64(cutAt + i))
			}
			_ = s.Close()
			if s, err = m.open(); err == nil {
				err = errors.Join(h.check(s), s.Close())
			}
			if err != nil {
				t.Fatalf("cut at change %d, first disk broken from %d on: %v", cutAt, breakAt, err)
			}
			if m.changes <= cutAt {
				if used != 2 {
					t.Errorf("%d disks were used", used)
				}
				break
			}
		}
	}
}
