package keys

import (
	"fmt"
	"testing"
)

func TestCacheKeepsItsSize(t *testing.T) {
	const size, fitting = maxCacheSize / 8, 8
	var c cache[int]
	for i := 1; i < 100; i++ {
		key := fmt.Sprint(i % 20)
		c.add(key, -1, size)
		if c.add(key, i, size); c.find(key) != i || len(c.entries) != min(i, fitting) || c.size != size*len(c.entries) {
			t.Fatalf("after %d: found %d among %d entries of %d bytes", i, c.find(key), len(c.entries), c.size)
		}
	}
}
