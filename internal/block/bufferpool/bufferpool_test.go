package bufferpool

import "testing"

func TestBuffersAreReusedOnlyForSimilarSizes(t *testing.T) {
	const small, large, maxSize = 1 << 10, 1 << 20, 2 << 20
	for name, c := range map[string]struct {
		asked, appended, next int
		isReused              bool
	}{
		"the same size":                    {large, large, large, true},
		"a little more than was asked for": {large - 1, large, large - 1, true},
		"small after large":                {large, large, small, false},
		"small after one that grew":        {small, large, small, false},
		"large after one that grew":        {small, large, large, true},
		"too large to keep":                {maxSize, maxSize + 1, maxSize, false},
	} {
		p := Pool{MaxSize: maxSize}
		isReused := false
		// A sync.Pool may lose what it was given, so one try is not enough.
		for range 30 {
			b := p.Get(c.asked)
			b.Data = append(b.Data, make([]byte, c.appended)...)
			p.Put(b)
			next := p.Get(c.next)
			if len(next.Data) > 0 {
				t.Fatalf("%s: the next buffer already has %d bytes", name, len(next.Data))
			}
			isReused = isReused || cap(next.Data) >= c.appended
		}
		if isReused != c.isReused {
			t.Errorf("%s: reused is %t, want %t", name, isReused, c.isReused)
		}
	}
}
