package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// TestRecountOfManyFiles: after a kill, a disk without a journal, and with so many blocks that their files are counted
// in parallel, counts damaged files too, leaves out those with another name, and does not start if a folder cannot be read.
func TestRecountOfManyFiles(t *testing.T) {
	tier.Need(t, tier.CI)
	const blocks = 1100
	dir := t.TempDir()
	open := func() (*store.Store, error) {
		disk, err := durable.OpenReal(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = disk.Close() })
		return openRegistered(store.Config{Dirs: []store.Dir{{Path: dir, FS: withoutJournal{unlocked{disk}}}}})
	}
	s, err := open()
	if err != nil {
		t.Fatal(err)
	}
	var all errgroup.Group
	all.SetLimit(64)
	for n := range blocks {
		all.Go(func() error {
			_, err := putBlock(s, storetest.Random(uint64(n), 100), 1)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
	used := s.Disk(0).Used
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = open(); err != nil { // not closed
		t.Fatal(err)
	}
	file := func(n uint64) string {
		h := protocol.HashOf(storetest.Random(n, 100)).String()
		return filepath.Join(dir, "data", h[:2], h[2:4], h)
	}
	damaged, err := os.ReadFile(file(7))
	if err != nil {
		t.Fatal(err)
	}
	damaged[0]++
	if err := errors.Join(os.WriteFile(file(7), damaged, 0o600), os.WriteFile(filepath.Join(filepath.Dir(file(9)), "foreign"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if s, err = open(); err != nil {
		t.Fatal(err)
	}
	if d := s.Disk(0); d.Blocks != blocks || d.Used != used {
		t.Errorf("the disk counts %d blocks of %d bytes, want %d of %d", d.Blocks, d.Used, blocks, used)
	}
	folder := filepath.Dir(filepath.Dir(file(7)))
	if err := errors.Join(os.Rename(folder, folder+".away"), os.WriteFile(folder, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := open(); err == nil || !strings.Contains(err.Error(), "data/"+filepath.Base(folder)) {
		t.Errorf("without a folder: %v", err)
	}
}

// TestStartAfterACrashOpensOnlyRecentFiles: that is also true where the journal cannot have content.
func TestStartAfterACrashOpensOnlyRecentFiles(t *testing.T) {
	const blocks, mostOpened = 300, 30
	disk := crashfs.New(crashfs.Config{})
	s, err := tryOpenSmall(withoutSyncAll{disk})
	if err != nil {
		t.Fatal(err)
	}
	storeAll(t, s, blocks)
	used := s.Disk(0).Used
	disk = disk.Crash(0)
	_ = s.Close()
	opened := 0
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbOpen {
			opened++
		}
		return nil
	})
	if s, err = tryOpenSmall(withoutSyncAll{disk}); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if d := s.Disk(0); opened > mostOpened || d.Blocks != blocks || d.Used != used {
		t.Errorf("after opening %d files, the disk counts %d blocks of %d bytes, want %d of %d", opened, d.Blocks, d.Used, blocks, used)
	}
	expectAll(t, s, blocks)
}

// fillingDisk is like ZFS. Once it is full, it reports no free space.
type fillingDisk struct {
	withoutSyncAll
	isFull *atomic.Bool
}

func (f fillingDisk) Space() (durable.Space, error) {
	space, err := f.FS.Space()
	if f.isFull.Load() {
		space.Free = 0
	}
	return space, err
}

// TestDeletesFreeADiskThatCopiesOnWrite: such a disk refuses to overwrite its journal when it is completely full.
func TestDeletesFreeADiskThatCopiesOnWrite(t *testing.T) {
	disk, isFull := crashfs.New(crashfs.Config{}), &atomic.Bool{}
	s, err := tryOpenSmall(fillingDisk{withoutSyncAll{disk}, isFull})
	if err != nil {
		t.Fatal(err)
	}
	storeAll(t, s, 3)
	isFull.Store(true)
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbWrite && isFull.Load() {
			return &crashfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	})
	last := protocol.HashOf(storetest.Random(2, 500))
	if _, err := s.Delete(t.Context(), last, version(2)); err != nil || s.Disk(0).Failure != nil {
		t.Fatalf("the delete: %v; the disk: %v", err, s.Disk(0).Failure)
	}
	disk = disk.Crash(0)
	_ = s.Close()
	if s, err = tryOpenSmall(withoutSyncAll{disk}); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	expectAll(t, s, 2)
	if _, err := s.Verify(t.Context(), last); protocol.KindOf(err) != protocol.NotFound || s.Disk(0).Blocks != 2 {
		t.Errorf("after a crash, the disk counts %d blocks; the deleted one: %v", s.Disk(0).Blocks, err)
	}
}

// likeFUSE is a file system that ignores a sync of all its files.
type likeFUSE struct{ withoutSyncAll }

func (likeFUSE) SyncAll() error { return nil }

// TestNewJournalSurvivesACrash: only the journal has the disk's count of acknowledged writes.
func TestNewJournalSurvivesACrash(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s, err := tryOpenSmall(likeFUSE{withoutSyncAll{disk}})
	if err != nil {
		t.Fatal(err)
	}
	storeAll(t, s, 1)
	disk = disk.Crash(0)
	_ = s.Close()
	for _, name := range []string{"data/ashlar-journal-0", "data/ashlar-journal-1"} {
		if _, err := disk.Stat(name); err != nil {
			t.Error(err)
		}
	}
}
