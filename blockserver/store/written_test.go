package store_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

// TestBodyIsFreeDuringTheSync: a large block's body is given back before the disk syncs, and
// nothing reads it afterwards. With a second disk it is not given back, because that disk needs it
// if the first one fails.
func TestBodyIsFreeDuringTheSync(t *testing.T) {
	for _, disks := range []int{1, 2} {
		for _, zstd := range []bool{false, true} {
			t.Run(strconv.Itoa(disks)+" disks, zstd "+strconv.FormatBool(zstd), func(t *testing.T) {
				testBodyIsFree(t, disks, zstd)
			})
		}
	}
}

func testBodyIsFree(t *testing.T, disks int, zstd bool) {
	plain := storetest.Random(1, 400_000)
	r := store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1, Zstd: zstd}
	if zstd {
		r.Body = storetest.Zstd(t, plain)
	}
	givenBack, syncs := 0, 0
	r.Written = func() {
		givenBack++
		clear(r.Body)
	}
	var dirs []store.Dir
	for i := range disks {
		dirs = append(dirs, store.Dir{Path: strconv.Itoa(i), FS: crashfs.New(crashfs.Config{})})
	}
	s, err := openRegistered(store.Config{Dirs: dirs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, dir := range dirs {
		dir.FS.(*crashfs.FS).SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb != crashfs.VerbSync || !strings.HasPrefix(op.Name, "tmp/") {
				return nil
			}
			if syncs++; givenBack != 2-disks {
				t.Errorf("before sync %d the body was given back %d times", syncs, givenBack)
			}
			if syncs < disks {
				return &crashfs.Fault{Err: syscall.EIO}
			}
			return nil
		})
	}
	if _, err := s.Put(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Verify(t.Context(), r.Hash); err != nil || syncs != disks || givenBack != 2-disks {
		t.Errorf("%d syncs, the body was given back %d times, %v", syncs, givenBack, err)
	}
}

// TestCompressedBytesAreFreeDuringTheSync: if the store has compressed a block, that buffer is given
// back before the sync too, because the blockserver counts it no longer.
func TestCompressedBytesAreFreeDuringTheSync(t *testing.T) {
	const size = 400_000
	files := crashfs.New(crashfs.Config{})
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "0", FS: files}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	found := 0
	files.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbSync && strings.HasPrefix(op.Name, "tmp/") && store.TakeBuffer(size) > 0 {
			found++
		}
		return nil
	})
	// A sync.Pool may lose what it was given, so one try is not enough.
	for i := range 20 {
		for store.TakeBuffer(size) > 0 {
		}
		plain := storetest.Random(uint64(i), size)
		if _, err := s.Put(t.Context(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1}); err != nil {
			t.Fatal(err)
		}
	}
	if found == 0 {
		t.Error("during the sync, the buffer was never free")
	}
}

func TestASmallBlockDoesNotGetTheBufferOfALargeOne(t *testing.T) {
	const small, large = 10_000, 1 << 20
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "0", FS: crashfs.New(crashfs.Config{})}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	// A sync.Pool may lose what it was given, so one try is not enough.
	for i := range 5 {
		plain := storetest.Random(uint64(i), large)
		if _, err := s.Put(t.Context(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1}); err != nil {
			t.Fatal(err)
		}
		if got := store.TakeBuffer(small); got >= large {
			t.Fatalf("a buffer for %d bytes has %d", small, got)
		}
	}
}
