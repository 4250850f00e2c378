package store

import (
	"slices"
	"testing"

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
