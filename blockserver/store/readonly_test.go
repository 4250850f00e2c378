package store_test

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

func TestAReadOnlyDiskServesWhatOnlyItsJournalHas(t *testing.T) {
	const blocks = 5
	for seed := range uint64(8) {
		disk := crashfs.New(crashfs.Config{})
		before := openSmall(t, disk)
		storeAll(t, before, blocks)
		disk = disk.Crash(seed)
		_ = before.Close()
		disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb.Syncs() {
				t.Errorf("seed %d: %s is synced", seed, op.Name)
			}
			return nil
		})
		s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: "disk", FS: disk}}, ReadOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		expectAll(t, s, blocks)
		if _, err := s.Stat(protocol.HashOf(storetest.Random(blocks, 500))); protocol.KindOf(err) != protocol.Disk {
			t.Errorf("seed %d: a block that was never stored: %v", seed, err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
