package store_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// Whoever finds an index of garbage keeps the block, also if the power fails at any step of the repair.
func TestADamagedIndexIsNoLoss(t *testing.T) {
	plain := storetest.Random(1, 600_000)
	put := sdkPut(plain, 1)
	disk := crashfs.New(crashfs.Config{})
	s := openWith(t, atrest.Keys{}, disk)
	s.SetFeatureLevel(5)
	_, err := s.Put(t.Context(), put)
	noError(t, err)
	file, err := disk.OpenUpdate(fmt.Sprintf("data/%02x/%02x/%s", put.Hash[0], put.Hash[1], put.Hash))
	noError(t, err)
	_, err = file.WriteAt(bytes.Repeat([]byte{0xa5}, blockindex.Size(len(plain))), blockfile.HeaderSize)
	noError(t, err, file.Sync(), file.Close())
	for name, find := range map[string]func(*store.Store) error{
		"scrub":  func(s *store.Store) error { return errorOf(s.Scrub(t.Context(), 0, put.Hash, new([]byte))) },
		"verify": func(s *store.Store) error { return errorOf(s.Verify(t.Context(), put.Hash)) },
		"touch":  func(s *store.Store) error { return errorOf(s.Touch(t.Context(), put.Hash, version(2))) },
	} {
		for cut, isCut := 0, true; isCut; cut++ {
			damaged := disk.SyncedCopy()
			s, left := openWith(t, atrest.Keys{}, damaged), cut
			damaged.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb.Changes() {
					if left--; left < 0 {
						return &crashfs.Fault{Err: crashfs.ErrCrashed, After: true}
					}
				}
				return nil
			})
			err := find(s)
			if isCut = left < 0; !isCut && (err != nil || cut == 0) {
				t.Fatalf("%s, with %d writes: %v", name, cut, err)
			}
			s = openWith(t, atrest.Keys{}, damaged.Crash(uint64(cut)+2))
			if isCut {
				noError(t, find(s))
			}
			block, err := s.Get(t.Context(), put.Hash)
			noError(t, err)
			noError(t, readRange(t, block, plain, 0, len(plain)), block.Close())
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }
