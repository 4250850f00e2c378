package store_test

import (
	"sync"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

// fillInBackground stores blocks that can wait, several at once, until they are refused.
func (f *filler) fillInBackground(ordered bool) {
	var mu sync.Mutex
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for {
				mu.Lock()
				f.next++
				plain := storetest.Random(f.next, f.size)
				mu.Unlock()
				r := store.PutRequest{Hash: protocol.HashOf(plain), Version: version(1), Body: plain, PlainSize: -1, Ordered: ordered, CanWait: true}
				if _, err := f.store.Put(f.t.Context(), r); err != nil {
					if protocol.KindOf(err) != protocol.Full {
						f.t.Error(err)
					}
					return
				}
				mu.Lock()
				f.held = append(f.held, r.Hash)
				mu.Unlock()
			}
		})
	}
	writers.Wait()
}

func TestBackgroundWorkLeavesSpaceForClients(t *testing.T) {
	const capacity = 1 << 20
	dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 30}), Capacity: capacity}
	f := newFiller(t, store.Config{Dirs: []store.Dir{dir}, Marks: store.DefaultMarks}, 2000)
	wantAtMost := func(what string, percent float64, full bool) {
		t.Helper()
		d := f.store.Disk(0)
		if used := float64(d.Used) * 100 / capacity; used > percent || used < percent-2 || d.Full != full || !d.NearlyFull {
			t.Fatalf("%s: %.1f%% are used; full %t, nearly full %t", what, used, d.Full, d.NearlyFull)
		}
	}
	f.fillInBackground(true)
	wantAtMost("after repairs", 88, false)
	f.fillInBackground(false)
	wantAtMost("after blocks that are not ordered, such as those of backups", 93, true)
	f.putUntilFull(true)
	wantAtMost("after last copies", 95, true)
	f.deleteBlocks(len(f.held) / 8)
	if d := f.store.Disk(0); d.Full || d.NearlyFull {
		t.Errorf("after deletes: %+v", d)
	}
}

// Clients are refused until the disk is below its low watermark, so background work must not keep it above.
func TestBackgroundWorkWaitsWhileClientsAreRefused(t *testing.T) {
	dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 30}), Capacity: 1 << 20}
	f := newFiller(t, store.Config{Dirs: []store.Dir{dir}, Marks: store.Marks{High: 80, Low: 40, Reserve: 10}}, 10_000)
	f.putUntilFull(false)
	f.deleteBlocks(20)
	before := len(f.held)
	f.fillInBackground(true)
	f.fillInBackground(false)
	if len(f.held) != before {
		t.Errorf("%d blocks were taken", len(f.held)-before)
	}
}

func TestBackgroundWorkOfAMoveLeavesNoSpaceForClients(t *testing.T) {
	dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 30}), Capacity: 1 << 20}
	holds := false
	f := newFiller(t, store.Config{Dirs: []store.Dir{dir}, Marks: store.DefaultMarks, NeedsAllSpace: func() bool { return holds }}, 2000)
	f.fillInBackground(true)
	holds = true
	if f.store.Disk(0).NearlyFull {
		t.Error("the leader would order nothing")
	}
	f.fillInBackground(true)
	if percent := f.store.Disk(0).Used * 100 >> 20; percent < 91 || percent > 93 {
		t.Errorf("%d%% are used", percent)
	}
}

func TestFullDiskLendsItsReserve(t *testing.T) {
	dir := store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 30}), Capacity: 1 << 20}
	lends := false
	f := newFiller(t, store.Config{Dirs: []store.Dir{dir}, Marks: store.DefaultMarks, LendsReserve: func() bool { return lends }}, 2000)
	f.fillInBackground(false)
	lends = true
	if f.store.Disk(0).Full {
		t.Error("clients would not try the disk")
	}
	f.fillInBackground(false)
	if percent := f.store.Disk(0).Used * 100 >> 20; percent != 94 {
		t.Errorf("%d%% are used", percent)
	}
	lends = false
	if !f.store.Disk(0).Full {
		t.Error("the reserve stays open")
	}
}
