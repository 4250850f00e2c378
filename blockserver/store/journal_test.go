package store_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// openSmall opens a store with a small journal on one disk.
func openSmall(t *testing.T, disk *crashfs.FS) *store.Store {
	t.Helper()
	s, err := tryOpenSmall(disk)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryOpenSmall(disk durable.FS) (*store.Store, error) {
	return openRegistered(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}, Journal: smallJournal})
}

func putBlock(s *store.Store, plain []byte, counter uint64) (protocol.Claim, error) {
	return s.Put(context.Background(), store.PutRequest{Hash: protocol.HashOf(plain), Version: version(counter), Body: plain, PlainSize: -1})
}

// storeAll stores blocks 0 to n-1 of 500 random bytes each.
func storeAll(t *testing.T, s *store.Store, n int) {
	t.Helper()
	for i := range n {
		if _, err := putBlock(s, storetest.Random(uint64(i), 500), 1); err != nil {
			t.Fatal(err)
		}
	}
}

// expectAll expects the blocks that storeAll stores, whole.
func expectAll(t *testing.T, s *store.Store, n int) {
	t.Helper()
	for i := range n {
		if _, err := s.Verify(t.Context(), protocol.HashOf(storetest.Random(uint64(i), 500))); err != nil {
			t.Fatalf("block %d of %d: %v", i, n, err)
		}
	}
}

func TestEmptiedDiskKeepsNoContentInItsJournal(t *testing.T) {
	disk, plain := crashfs.New(crashfs.Config{}), storetest.Random(0, 500)
	hasContent := func() bool {
		journal, err := durable.ReadFile(disk, "data/ashlar-journal-0", smallJournal)
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Contains(journal, plain)
	}
	s := openSmall(t, disk)
	storeAll(t, s, 1)
	if _, err := s.Delete(t.Context(), protocol.HashOf(plain), version(2)); err != nil || !hasContent() {
		t.Fatalf("the journal must still have the deleted block: %v", err)
	}
	if err := s.Close(); err != nil || hasContent() {
		t.Fatalf("the journal must be erased: %v", err)
	}
	s = openSmall(t, disk)
	defer s.Close()
	if _, err := putBlock(s, plain, 3); err != nil {
		t.Fatal(err)
	}
}

// TestSmallBlocksShareASync: blocks that arrive during a sync all wait for one next sync, and
// their own files are not synced.
func TestSmallBlocksShareASync(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const hands = 16
	written, syncs := 0, map[string]int{}
	all := make(chan struct{})
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb.Syncs() {
			syncs[op.Name]++
		}
		return nil
	})
	var puts sync.WaitGroup
	for i := range hands {
		puts.Go(func() {
			<-all
			if _, err := putBlock(s, storetest.Random(uint64(i), 500), 1); err != nil {
				t.Error(err)
			}
		})
	}
	close(all)
	puts.Wait()
	disk.SetHook(nil)
	for name, count := range syncs {
		written += count
		if name != "data/ashlar-journal-0" {
			t.Errorf("%s was synced", name)
		}
	}
	if written == 0 || written > hands {
		t.Errorf("%d syncs for %d blocks", written, hands)
	}
}

// TestJournalIsReused fills the journal many times, with power cuts in between. Old batches
// that are still in its files must never be replayed.
func TestJournalIsReused(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	var gone []protocol.Hash
	for round := range uint64(12) {
		s := openSmall(t, disk)
		for _, h := range gone {
			if _, err := s.Stat(h); protocol.KindOf(err) != protocol.NotFound {
				t.Fatalf("round %d: a deleted block is back: %v", round, err)
			}
		}
		for i := range 5 + round*3 {
			plain := storetest.Random(round*100+i, 500)
			if _, err := putBlock(s, plain, 1); err != nil {
				t.Fatal(err)
			}
			h := protocol.HashOf(plain)
			if got, err := s.Delete(t.Context(), h, version(2)); err != nil || got.Kept {
				t.Fatalf("delete: %+v, %v", got, err)
			}
			gone = append(gone, h)
		}
		disk = disk.Crash(round)
		_ = s.Close()
	}
	for _, name := range []string{"data/ashlar-journal-0", "data/ashlar-journal-1"} {
		if e, err := disk.Stat(name); err != nil || e.Size > smallJournal {
			t.Errorf("%s: %d bytes, %v", name, e.Size, err)
		}
	}
}

// TestCleanStopLeavesNothingInTheJournal: after a clean stop, no batch is replayed.
func TestCleanStopLeavesNothingInTheJournal(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	storeAll(t, s, 20)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	disk = disk.Crash(0)
	for _, name := range []string{"data/ashlar-journal-0", "data/ashlar-journal-1"} {
		if err := disk.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 20)
	if acks := s.Disks()[0].Acks; acks != 20 {
		t.Errorf("%d acknowledgements of 20", acks)
	}
}

// TestDamagedJournalShows: a batch that was synced cannot be read any more. Then the disk
// reports a lower count than the log has, so that the node's copies are verified. The batches
// after it are replayed.
func TestDamagedJournalShows(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	for i := range 6 {
		if _, err := putBlock(s, storetest.Random(uint64(i), 500), uint64(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	disk = disk.Crash(0)
	_ = s.Close()
	if err := overwrite(disk, []byte("damage"), 2*4096+300); err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, disk)
	defer s.Close()
	if d := s.Disks()[0]; d.Acks != 2 || d.Blocks != 5 || s.HighestSeen().Less(version(6)) {
		t.Errorf("%d acknowledgements and %d blocks at %s after the third batch was lost", d.Acks, d.Blocks, s.HighestSeen())
	}
	for i := range 6 {
		_, err := s.Verify(t.Context(), protocol.HashOf(storetest.Random(uint64(i), 500)))
		if want := map[bool]protocol.Kind{true: protocol.NotFound}[i == 2]; protocol.KindOf(err) != want {
			t.Errorf("block %d: %v", i, err)
		}
	}
}

// TestUnreadableEndOfTheJournal: the disk cannot read the last batch. Nobody can tell what it had, so
// the start counts the files, and finds their highest version.
func TestUnreadableEndOfTheJournal(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	for i := range uint64(2) {
		if _, err := putBlock(s, storetest.Random(i, 500), i+1); err != nil {
			t.Fatal(err)
		}
	}
	disk = disk.Crash(1)
	_ = s.Close()
	reads := 0
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRead && op.Name == "data/ashlar-journal-0" {
			// The first read is of the whole file, and the others of one batch each.
			if reads++; reads == 1 || reads == 3 {
				return &crashfs.Fault{Err: syscall.EIO}
			}
		}
		return nil
	})
	s = openSmall(t, disk)
	defer s.Close()
	if d := s.Disk(0); d.Blocks != 2 || d.Acks != 1 || s.HighestSeen().Less(version(2)) {
		t.Errorf("%d blocks and %d acknowledgements at %s", d.Blocks, d.Acks, s.HighestSeen())
	}
}

// TestLostTouchSurvivesTheReplay: the batch of a touch is damaged, so only the block's file has the
// version. A power cut during the next start must not lose it.
func TestLostTouchSurvivesTheReplay(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	c, err := putBlock(s, storetest.Random(0, 500), 1)
	if err == nil {
		_, err = s.Touch(t.Context(), c.Hash, version(9))
	}
	if err == nil {
		_, err = putBlock(s, storetest.Random(1, 500), 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	disk = disk.Crash(1)
	_ = s.Close()
	if err := overwrite(disk, []byte("damage"), 4096+100); err != nil {
		t.Fatal(err)
	}
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbWrite && strings.HasPrefix(op.Name, "tmp/") {
			return &crashfs.Fault{Err: crashfs.ErrCrashed}
		}
		return nil
	})
	if _, err := tryOpenSmall(disk); !errors.Is(err, crashfs.ErrCrashed) {
		t.Fatal(err)
	}
	disk = disk.Crash(1)
	s = openSmall(t, disk)
	defer s.Close()
	if info, err := s.Verify(t.Context(), c.Hash); err != nil || info.Version != version(9) {
		t.Errorf("touched at 9, then %+v, %v", info, err)
	}
}

// TestFailedReadInAReplay: a single read of a large block fails while the disk opens. The block stays.
func TestFailedReadInAReplay(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	c, err := putBlock(s, storetest.Random(0, 30_000), 1)
	if err != nil {
		t.Fatal(err)
	}
	disk = disk.Crash(0)
	_ = s.Close()
	failed := false
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if failed || op.Verb != crashfs.VerbRead || !strings.HasSuffix(op.Name, c.Hash.String()) {
			return nil
		}
		failed = true
		return &crashfs.Fault{Err: syscall.EIO}
	})
	s = openSmall(t, disk)
	defer s.Close()
	if _, err := s.Verify(t.Context(), c.Hash); err != nil || !failed || s.Disk(0).Blocks != 1 {
		t.Errorf("%v; %d blocks are counted", err, s.Disk(0).Blocks)
	}
}

// TestFailedSyncInAReplay: a disk that cannot sync a file is not used, also if the file could be
// written anew.
func TestFailedSyncInAReplay(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	storeAll(t, s, 1)
	disk = disk.Restart()
	_ = s.Close()
	failed := false
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if failed || op.Verb != crashfs.VerbSync {
			return nil
		}
		failed = true
		return &crashfs.Fault{Err: syscall.EIO}
	})
	if _, err := tryOpenSmall(withoutSyncAll{disk}); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("after a failed sync, the disk opens with %v", err)
	}
	disk = disk.Crash(0)
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 1)
}

// TestUnreadableBatchesNeverReturn: after a power cut, the last batches of the journal cannot be
// read. After the next power cut they can be read again, and must not be replayed.
func TestUnreadableBatchesNeverReturn(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	plain := storetest.Random(1, 500)
	h := protocol.HashOf(plain)
	if _, err := putBlock(s, plain, 1); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if got, err := s.Delete(t.Context(), h, version(9)); err != nil || got.Kept {
			t.Fatal(got, err)
		}
		if _, err := putBlock(s, plain, 2); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Delete(t.Context(), h, version(9)); err != nil {
		t.Fatal(err)
	}
	disk = disk.Crash(0)
	_ = s.Close()
	const end = 4096
	lost, err := durable.ReadFile(disk, "data/ashlar-journal-0", smallJournal)
	if err == nil {
		err = overwrite(disk, make([]byte, len(lost)-end), end)
	}
	if err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, disk)
	if _, err := s.Touch(t.Context(), h, version(3)); err != nil {
		t.Fatal(err)
	}
	disk = disk.Crash(0)
	_ = s.Close()
	if err := overwrite(disk, lost[end:], end); err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, disk)
	defer s.Close()
	if info, err := s.Verify(t.Context(), h); err != nil || info.Version != version(3) {
		t.Errorf("after an old delete can be read again: %+v, %v", info, err)
	}
}

// overwrite changes the first file of the journal, durably.
func overwrite(disk *crashfs.FS, b []byte, offset int64) error {
	file, err := disk.OpenUpdate("data/ashlar-journal-0")
	if err == nil {
		_, err = file.WriteAt(b, offset)
	}
	if err != nil {
		return err
	}
	return file.Sync()
}

// TestDamagedCountIsNoCleanStop: after a power cut, the newer slot of ashlar-acks cannot be read.
// The older slot is from a clean stop. The start must replay the journal anyway.
func TestDamagedCountIsNoCleanStop(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	before, err := durable.ReadFile(disk, "data/ashlar-acks", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, disk)
	storeAll(t, s, 5)
	disk = disk.Crash(0)
	_ = s.Close()
	after, err := durable.ReadFile(disk, "data/ashlar-acks", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	file, err := disk.OpenUpdate("data/ashlar-acks")
	if err != nil {
		t.Fatal(err)
	}
	for i := range after {
		if after[i] != before[i] {
			if _, err := file.WriteAt([]byte("damage"), int64(i)); err != nil {
				t.Fatal(err)
			}
			break
		}
	}
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 5)
	if acks := s.Disks()[0].Acks; acks != 5 {
		t.Errorf("%d acknowledgements of 5", acks)
	}
}

// TestStartAfterACrashReadsFewFiles: the start after a power cut reads only the blocks that the journal
// still names, however many the disk has. Its counts are right anyway.
func TestStartAfterACrashReadsFewFiles(t *testing.T) {
	opened := map[int]int{}
	for _, blocks := range []int{100, 300} {
		disk := crashfs.New(crashfs.Config{})
		s := openSmall(t, disk)
		var used int64
		for i := range blocks {
			c, err := putBlock(s, storetest.Random(uint64(i), []int{500, 30_000}[i%2]), uint64(i+1))
			if err == nil && i%5 == 0 {
				_, err = s.Delete(t.Context(), c.Hash, version(1000))
			} else {
				used += blockfile.HeaderSize + int64(c.StoredSize)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		disk = disk.Crash(0)
		_ = s.Close()
		disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb == crashfs.VerbOpen && len(op.Name) == len("data/ab/cd/")+2*protocol.HashSize {
				opened[blocks]++
			}
			return nil
		})
		s = openSmall(t, disk)
		disk.SetHook(nil)
		if d := s.Disk(0); d.Blocks != uint64(blocks*4/5) || d.Used != uint64(used) {
			t.Errorf("%d blocks of %d bytes are counted, want %d of %d", d.Blocks, d.Used, blocks*4/5, used)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if few, many := opened[100], opened[300]; few == 0 || many > few+10 {
		t.Errorf("the start opened %d files of 100 blocks, and %d of 300", few, many)
	}
}

// TestReplayWithoutRoom: if there is no space to replay the journal, the disk is not used. Once
// there is space, nothing is lost.
func TestReplayWithoutRoom(t *testing.T) {
	disk := crashfs.New(crashfs.Config{Capacity: 16 << 20})
	s := openSmall(t, disk)
	storeAll(t, s, 5)
	disk = disk.Crash(0)
	_ = s.Close()
	fill(t, disk, 600)
	for range 2 {
		if _, err := tryOpenSmall(disk); protocol.KindOf(err) != protocol.Disk || !durable.IsFull(err) {
			t.Fatalf("a full disk opens with %v", err)
		}
		disk = disk.Crash(0)
	}
	if err := disk.Remove("filler"); err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 5)
}

// TestFullDiskWithAJournal: blocks are refused, touches and deletes work, and the disk has
// not failed.
func TestFullDiskWithAJournal(t *testing.T) {
	tier.Need(t, tier.CI)
	disk := crashfs.New(crashfs.Config{Capacity: 64 << 20})
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}})
	if err != nil {
		t.Fatal(err)
	}
	kept := storetest.Random(1, 500)
	if _, err := putBlock(s, kept, 1); err != nil {
		t.Fatal(err)
	}
	fill(t, disk, 100_000)
	for i := range uint64(20) {
		if _, err := putBlock(s, storetest.Random(i+10, 60_000), 1); err != nil && protocol.KindOf(err) != protocol.Full {
			t.Fatal(err)
		}
	}
	for counter := range uint64(30) {
		if _, err := s.Touch(t.Context(), protocol.HashOf(kept), version(counter+2)); err != nil {
			t.Fatalf("touch on a full disk: %v", err)
		}
	}
	if got, err := s.Delete(t.Context(), protocol.HashOf(kept), version(99)); err != nil || got.Kept {
		t.Fatalf("delete on a full disk: %+v, %v", got, err)
	}
	if d := s.Disks()[0]; d.Failure != nil {
		t.Fatal(d.Failure)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestFailedSyncBehindTheJournal: the sync fails that makes the block files durable, so the
// journal cannot be used again. The disk acknowledges nothing more, and the next start has
// every acknowledged block.
func TestFailedSyncBehindTheJournal(t *testing.T) {
	for seed := range uint64(6) {
		disk := crashfs.New(crashfs.Config{Seed: seed})
		s := openSmall(t, disk)
		// The folders are durable already. If a file system lost a folder, it would have to be
		// mounted again before use.
		for i := range uint64(20) {
			c, err := putBlock(s, storetest.Random(i, 500), 1)
			if err == nil {
				_, err = s.Delete(t.Context(), c.Hash, version(2))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = openSmall(t, disk)
		disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb == crashfs.VerbSyncAll {
				return &crashfs.Fault{Err: syscall.EIO}
			}
			return nil
		})
		acked := 0
		for ; acked < 100; acked++ {
			if _, err := putBlock(s, storetest.Random(uint64(acked), 500), 1); err != nil {
				if protocol.KindOf(err) != protocol.Disk {
					t.Fatal(err)
				}
				break
			}
		}
		if acked < 8 || acked > 16 || s.Disks()[0].Failure == nil {
			t.Fatalf("%d blocks were acknowledged, failure %v", acked, s.Disks()[0].Failure)
		}
		disk.SetHook(nil)
		// The next process can read bytes from memory that are not on the disk.
		disk = disk.Restart()
		_ = s.Close()
		s = openSmall(t, disk)
		disk = disk.Crash(0)
		_ = s.Close()
		s = openSmall(t, disk)
		expectAll(t, s, acked)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDeleteOnAFailedDisk: the next start stores the blocks from a failed disk's journal again.
// So a delete after the failure is not acknowledged.
func TestDeleteOnAFailedDisk(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s := openSmall(t, disk)
	c, err := putBlock(s, storetest.Random(0, 500), 1)
	if err != nil {
		t.Fatal(err)
	}
	disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbSync {
			return &crashfs.Fault{Err: syscall.EIO}
		}
		return nil
	})
	if _, err := putBlock(s, storetest.Random(1, 500), 1); protocol.KindOf(err) != protocol.Disk {
		t.Fatalf("a put whose sync fails: %v", err)
	}
	disk.SetHook(nil)
	for range 2 {
		if got, err := s.Delete(t.Context(), c.Hash, version(9)); protocol.KindOf(err) != protocol.Disk {
			t.Errorf("a delete on a failed disk: %+v, %v", got, err)
		}
	}
	disk = disk.Restart()
	_ = s.Close()
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 1)
}

// TestDiskOfFormat1Opens: a disk that never had a journal opens. Afterwards its marker has
// format 2, so that an older version of Ashlar refuses it.
func TestDiskOfFormat1Opens(t *testing.T) {
	disk := crashfs.New(crashfs.Config{})
	s, err := openRegistered(store.Config{Dirs: []store.Dir{{Path: "disk", FS: withoutJournal{disk}}}})
	if err != nil {
		t.Fatal(err)
	}
	storeAll(t, s, 5)
	disk = disk.Crash(0)
	_ = s.Close()
	marker := func() string { return string(readMarker(t, disk)[:16]) }
	file, err := disk.OpenUpdate("data/ashlar-disk.json")
	if err == nil {
		_, err = file.WriteAt([]byte("{\n  \"format\": 1,"), 0)
	}
	if err != nil || marker() != "{\n  \"format\": 1," {
		t.Fatal(marker(), err)
	}
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 5)
	if got := marker(); got != "{\n  \"format\": 2," {
		t.Errorf("the marker begins with %q", got)
	}
}
