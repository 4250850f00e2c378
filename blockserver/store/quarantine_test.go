package store_test

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

// stallsAfterRename holds back every rename's return while resume is open.
type stallsAfterRename struct {
	durable.FS
	resume chan struct{}
}

func (f *stallsAfterRename) Rename(from, to string) error {
	err := f.FS.Rename(from, to)
	if f.resume != nil {
		<-f.resume
	}
	return err
}

// TestReadDuringQuarantine: a file that is on its way to quarantine is never reported as not found.
func TestReadDuringQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, plain := &stallsAfterRename{FS: crashfs.New(crashfs.Config{})}, []byte("bad")
		s, err := tryOpenSmall(disk)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if _, err := putBlock(s, plain, 1); err != nil {
			t.Fatal(err)
		}
		expectRead := func(ctx context.Context, plain []byte, want protocol.Kind) {
			if _, err := s.Get(ctx, protocol.HashOf(plain)); protocol.KindOf(err) != want {
				t.Errorf("%v, not %v", err, want)
			}
		}
		synctest.Wait()
		disk.resume = make(chan struct{})
		moved := make(chan error)
		go func() { moved <- s.Quarantine(protocol.HashOf(plain)) }()
		synctest.Wait()

		impatient, cancel := context.WithCancel(t.Context())
		go expectRead(impatient, plain, protocol.Canceled)
		go expectRead(t.Context(), plain, protocol.Quarantined)
		expectRead(t.Context(), []byte("another"), protocol.NotFound)
		synctest.Wait()
		cancel()
		synctest.Wait()

		close(disk.resume)
		if err := <-moved; err != nil {
			t.Error(err)
		}
		synctest.Wait()
	})
}

// TestReadAfterAFailedQuarantine: a crash may bring the file back, so it is neither absent nor set aside.
func TestReadAfterAFailedQuarantine(t *testing.T) {
	for _, verb := range []crashfs.Verb{crashfs.VerbRename, crashfs.VerbSyncDir} {
		w, h := openWorld(t), protocol.HashOf(crashBlocks[0])
		var renamed atomic.Bool
		w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb == crashfs.VerbRename {
				renamed.Store(true)
			}
			if op.Verb == verb && renamed.Load() {
				return &crashfs.Fault{Err: errIO, After: true}
			}
			return nil
		})
		move := w.store.Quarantine(h)
		_, stat := w.store.Stat(h)
		_, verify := w.store.Verify(t.Context(), h)
		for what, err := range map[string]error{"move": move, "stat": stat, "verify": verify} {
			if protocol.KindOf(err) != protocol.Disk {
				t.Errorf("%s with a failing %s: %v", what, verb, err)
			}
		}
	}
}

// TestVersionOutlivesAFailedQuarantine: the next copy, on another disk, is not below what was acknowledged.
func TestVersionOutlivesAFailedQuarantine(t *testing.T) {
	disks, plain := []*crashfs.FS{crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{})}, []byte("bad")
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "a", FS: disks[0]}, {Path: "b", FS: disks[1]}}, Journal: smallJournal})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	h := protocol.HashOf(plain)
	put := func(counter uint64) store.Info {
		if _, err := putBlock(s, plain, counter); err != nil {
			t.Fatal(err)
		}
		info, err := s.Stat(h)
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	disks[put(9).Disk].SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRename {
			return &crashfs.Fault{Err: errIO, After: true}
		}
		return nil
	})
	if err := s.Quarantine(h); err == nil {
		t.Fatal("the move did not fail")
	}
	if got := put(3).Version; got.Less(version(9)) {
		t.Errorf("the version fell to %v", got)
	}
}

// TestDeleteAfterAFailedQuarantine: the moved file does not go with an older copy in quarantine,
// because only its name has the version.
func TestDeleteAfterAFailedQuarantine(t *testing.T) {
	for name, wrap := range map[string]func(durable.FS) durable.FS{"journal": nil, "journal without content": likeZFS, "no journal": bare} {
		t.Run(name, func(t *testing.T) {
			w, h := &world{t: t, disk: crashfs.New(crashfs.Config{}), wrap: wrap}, protocol.HashOf(crashBlocks[0])
			defer w.close()
			fail := func(verb crashfs.Verb, fault crashfs.Fault) {
				w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
					if op.Verb == verb {
						return &fault
					}
					return nil
				})
			}
			if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }, func() error { return w.quarantine(0) }); err != nil {
				t.Fatal(err)
			}
			fail(crashfs.VerbReadDir, crashfs.Fault{Err: errIO})
			if err := w.put(0, 9); err != nil || w.store.Disk(0).Quarantined != 1 {
				t.Fatalf("the older copy did not stay in quarantine: %v, %+v", err, w.store.Disk(0))
			}
			fail(crashfs.VerbRename, crashfs.Fault{Err: errIO, After: true})
			if err := w.quarantine(0); err == nil {
				t.Fatal("the move did not fail")
			}
			w.disk.SetHook(nil)
			if _, err := w.store.Delete(t.Context(), h, version(5)); protocol.KindOf(err) != protocol.Disk {
				t.Errorf("delete: %v", err)
			}

			w.disk = w.disk.Restart()
			if err := runInOrder(w.open, w.register); err != nil {
				t.Fatal(err)
			}
			if claim, err := putBlock(w.store, crashBlocks[0], 4); err != nil || claim.Version.Less(version(9)) {
				t.Errorf("the next put has version %v: %v", claim.Version, err)
			}
		})
	}
}

// TestQuarantineOnAFullDisk: the move needs no new file.
func TestQuarantineOnAFullDisk(t *testing.T) {
	w, h := openWorld(t), protocol.HashOf(crashBlocks[0])
	w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbCreate {
			return &crashfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	})
	if err := w.store.Quarantine(h); err != nil {
		t.Fatal(err)
	}
	if _, err := w.store.Stat(h); protocol.KindOf(err) != protocol.Quarantined {
		t.Errorf("after the move: %v", err)
	}
}

// TestDeleteAfterARefusedQuarantine: the record of the version goes with the block.
func TestDeleteAfterARefusedQuarantine(t *testing.T) {
	w := openWorld(t)
	w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRename {
			return &crashfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	})
	if err := w.quarantine(0); protocol.KindOf(err) != protocol.Full {
		t.Fatalf("the move: %v", err)
	}
	if err := w.delete(0, 4); err != nil {
		t.Fatal(err)
	}
	if left, err := w.disk.ReadDir("quarantine"); err != nil || len(left) > 0 {
		t.Errorf("quarantine has %v: %v", left, err)
	}
}

// TestReplayOfAMoveWithoutARecord: the disk was too full for the record of the version, and the
// process ended before the move. A power cut during the replay does not lose the version.
func TestReplayOfAMoveWithoutARecord(t *testing.T) {
	first := &world{t: t, disk: crashfs.New(crashfs.Config{})}
	if err := runInOrder(first.open, first.register, func() error { return first.put(0, 9) }, first.restart); err != nil {
		t.Fatal(err)
	}
	first.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		switch op.Verb {
		case crashfs.VerbCreate:
			return &crashfs.Fault{Err: syscall.ENOSPC}
		case crashfs.VerbRename:
			return &crashfs.Fault{Err: crashfs.ErrCrashed}
		}
		return nil
	})
	if err := first.quarantine(0); err == nil {
		t.Fatal("the move did not fail")
	}
	for seed := range uint64(16) {
		w := &world{t: t, disk: first.disk.SyncedCopy()}
		var renamed atomic.Bool
		w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb != crashfs.VerbRename {
				return nil
			}
			renamed.Store(true)
			return &crashfs.Fault{Err: crashfs.ErrCrashed, After: true}
		})
		if err := w.open(); err == nil || !renamed.Load() {
			t.Fatalf("seed %d: the replay did not end in the move: %v", seed, err)
		}
		w.disk = w.disk.Crash(seed)
		if err := runInOrder(w.open, w.register); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if claim, err := putBlock(w.store, crashBlocks[0], 4); err != nil || claim.Version.Less(version(9)) {
			t.Errorf("seed %d: the next put has version %v: %v", seed, claim.Version, err)
		}
		_ = w.close()
	}
}
