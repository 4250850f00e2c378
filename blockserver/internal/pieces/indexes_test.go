package pieces

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/block/parity"
)

func TestIndexesAreSharedAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewIndexes(2 * indexOverhead)
		has := func(size int) bool {
			x, done := c.await(t.Context(), parity.Block{Size: size})
			done()
			return x != nil
		}
		add := func(size int) { c.add(&cachedIndex{block: parity.Block{Size: size}}) }
		_, done := c.await(t.Context(), parity.Block{Size: 1})
		time.AfterFunc(indexWait/2, func() {
			add(1)
			done()
		})
		if !has(1) {
			t.Error("a second read has not waited for the first")
		}
		c.await(t.Context(), parity.Block{Size: 2})
		if begun := time.Now(); has(2) || time.Since(begun) != indexWait {
			t.Errorf("a read that hangs has delayed another by %s", time.Since(begun))
		}
		add(2)
		has(1)
		add(3)
		if !has(1) || has(2) || !has(3) {
			t.Error("not only the least recently used index is evicted")
		}
	})
}
