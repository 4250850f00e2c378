package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// openIndexed opens a store that writes indexes, until the test ends.
func openIndexed(t *testing.T, keys atrest.Keys, dirs ...store.Dir) *store.Store {
	t.Helper()
	s, err := openRegistered(store.Config{Dirs: dirs, Keys: keys, Journal: smallJournal})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	s.SetFeatureLevel(5)
	return s
}

// putAndVerify reports whether the block has bypassed the page cache of the store's first disk.
func putAndVerify(t *testing.T, s *store.Store, r store.PutRequest) (isDirect bool) {
	t.Helper()
	before := s.Disks()[0].WrittenDirectly
	if _, err := s.Put(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Verify(t.Context(), r.Hash); err != nil {
		t.Fatal(err)
	}
	return s.Disks()[0].WrittenDirectly > before
}

func fileOfBlock(h protocol.Hash) string {
	digits := h.String()
	return "data/" + digits[:2] + "/" + digits[2:4] + "/" + digits
}

func failDirectWrites(fault crashfs.Fault) func(crashfs.Op) *crashfs.Fault {
	return func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbWriteDirect {
			return &fault
		}
		return nil
	}
}

// TestDirectWritesChangeNeitherFilesNorSyncs tries files that end just before, at and just after the end of a page.
func TestDirectWritesChangeNeitherFilesNorSyncs(t *testing.T) {
	const pages, aboutSize = 40, 160_000
	overhead := blockfile.HeaderSize + blockindex.Size(aboutSize) + len(sdkPut(storetest.Random(1, aboutSize), 1).Body) - aboutSize
	for beyond := -1; beyond <= 1; beyond++ {
		r := sdkPut(storetest.Random(1, pages*directio.PageSize-overhead+beyond), 1)
		var files [2][]byte
		var syncs [2]int
		for i := range files {
			disk := crashfs.New(crashfs.Config{})
			s := openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: disk})
			disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb == crashfs.VerbSyncDir || op.Verb == crashfs.VerbSync && strings.HasPrefix(op.Name, "tmp/") {
					syncs[i]++
				}
				return nil
			})
			r.LowMemory = i == 1
			if putAndVerify(t, s, r) == r.LowMemory {
				t.Errorf("low memory: %v, and so is the direct write", r.LowMemory)
			}
			files[i], _ = durable.ReadFile(disk.Crash(0), fileOfBlock(r.Hash), 1<<20)
		}
		if len(files[0]) != pages*directio.PageSize+beyond || !bytes.Equal(files[0], files[1]) || syncs[0] != syncs[1] {
			t.Errorf("%d beyond a page: files of %d and %d bytes, after %v syncs", beyond, len(files[0]), len(files[1]), syncs)
		}
	}
}

func TestAFailedDirectWriteIsNotAcknowledged(t *testing.T) {
	r := sdkPut(storetest.Random(1, 200_000), 1)
	for cause, want := range map[error]protocol.Kind{syscall.EIO: protocol.Disk, syscall.ENOSPC: protocol.Full} {
		for _, after := range []bool{false, true} {
			t.Run(fmt.Sprint(cause, after), func(t *testing.T) {
				disk := crashfs.New(crashfs.Config{Hook: failDirectWrites(crashfs.Fault{Err: cause, After: after})})
				s := openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: disk})
				if _, err := s.Put(t.Context(), r); protocol.KindOf(err) != want {
					t.Errorf("want %s, got %v", want, err)
				}
				left, _ := disk.ReadDir("tmp")
				if _, err := disk.Stat(fileOfBlock(r.Hash)); !durable.IsAbsent(err) || len(left) > 0 {
					t.Errorf("the block's file: %v; temporary files: %v", err, left)
				}
				if failure := s.Disks()[0].Failure; (failure != nil) != (want == protocol.Disk) {
					t.Errorf("the disk's failure is %v", failure)
				}
			})
		}
	}
}

// TestARefusedDirectWriteIsRepeatedThroughTheCache, although it has written some sectors. No other one is tried.
func TestARefusedDirectWriteIsRepeatedThroughTheCache(t *testing.T) {
	disk := crashfs.New(crashfs.Config{Hook: failDirectWrites(crashfs.Fault{Err: directio.ErrRefused})})
	s := openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: disk})
	for seed := range uint64(2) {
		if putAndVerify(t, s, sdkPut(storetest.Random(seed, 200_000), 1)) {
			t.Errorf("block %d counts as written directly", seed)
		}
		disk.SetHook(nil)
	}
}

func TestDirectWritesGoOnAfterMemoryWasShort(t *testing.T) {
	disk := crashfs.New(crashfs.Config{Hook: failDirectWrites(crashfs.Fault{Err: errors.Join(directio.ErrRefused, syscall.ENOMEM)})})
	s := openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: disk})
	for seed, want := range []bool{false, true} {
		if isDirect := putAndVerify(t, s, sdkPut(storetest.Random(uint64(seed), 200_000), 1)); isDirect != want {
			t.Errorf("block %d: direct is %v", seed, isDirect)
		}
		disk.SetHook(nil)
	}
}

func TestWarmCopiesAreCachedWhileTheyAreRead(t *testing.T) {
	s := openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{})})
	put := func(seed uint64, wantDirect bool) protocol.Hash {
		t.Helper()
		r := sdkPut(storetest.Random(seed, 200_000), 1)
		r.Warm = true
		if isDirect := putAndVerify(t, s, r); isDirect != wantDirect {
			t.Errorf("block %d: direct is %v", seed, isDirect)
		}
		return r.Hash
	}
	put(1, false)
	s.SpendAllowance()
	put(2, true)
	b, err := s.Get(t.Context(), put(3, true))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := b.AppendStored(nil); err != nil {
		t.Fatal(err)
	}
	put(4, false)
}

func TestCopiesShareTheirIndex(t *testing.T) {
	plain := storetest.Random(1, 200_000)
	r := sdkPut(plain, 1)
	_, r.PageHashes = blockindex.Sum(plain)
	r.Verified, r.SharedIndex = true, new(blockindex.Shared)
	for range 2 {
		putAndVerify(t, openIndexed(t, atrest.Keys{}, store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{})}), r)
	}
	if got := r.SharedIndex.Get(func() []byte { return nil }); len(got) != blockindex.Size(len(plain)) {
		t.Errorf("the shared index has %d bytes", len(got))
	}
}
