package store

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// TestFresh: blocks leave the page cache in the order of their arrival, and only if nobody has read them.
func TestFresh(t *testing.T) {
	var f fresh
	add := func(n byte, size int64, want ...protocol.Hash) {
		t.Helper()
		if got := f.add(protocol.Hash{n}, size); !slices.Equal(got, want) {
			t.Errorf("block %d drops %v, want %v", n, got, want)
		}
	}
	for n := range byte(4) {
		add(n+1, maxFresh/4)
	}
	f.noteRead(protocol.Hash{2})
	f.noteRead(protocol.Hash{9})
	add(5, maxFresh/4, protocol.Hash{1})
	add(6, maxFresh/2, protocol.Hash{3})
	if len(f.queue) != 3 || len(f.unread) != 3 || f.bytes != maxFresh {
		t.Errorf("%d blocks of %d bytes are fresh, and %d unread", len(f.queue), f.bytes, len(f.unread))
	}
}

// TestFreshAllowance: a backup soon bypasses the page cache, a build cache never does, and a pause begins anew.
func TestFreshAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, blocks = maxFresh / 8, 100
		var f fresh
		var last protocol.Hash
		countCached := func(readEvery int) (cached int) {
			for i := range blocks {
				if f.spend(size) {
					cached++
				}
				last[0]++
				f.add(last, size)
				if (i+1)%readEvery == 0 {
					f.noteRead(last)
					f.noteRead(last) // Only the first read counts.
				}
				time.Sleep(freshPause / 2)
			}
			return cached
		}
		check := func(what string, readEvery, want int) {
			t.Helper()
			if got := countCached(readEvery); got != want {
				t.Errorf("%s: %d of %d blocks are cached, not %d", what, got, blocks, want)
			}
		}
		check("a backup", blocks+1, 8)
		check("a backup with one read", blocks/2+1, readReward)
		check("all are read", 1, blocks-1)
		check("some are read", readReward, blocks)
		check("another backup", blocks+1, 8)
		time.Sleep(freshPause)
		check("a backup after a pause", blocks+1, 8)
	})
}
