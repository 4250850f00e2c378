package s3

import "testing"

// TestJoin: the checksum of an object follows from those of its parts, for each algorithm that says so.
func TestJoin(t *testing.T) {
	joined := 0
	for _, a := range algorithms {
		if _, canJoin := polynomials[a.name]; !canJoin {
			continue
		}
		joined++
		sum := func(content string) uint64 {
			h := a.start()
			_, _ = h.Write([]byte(content))
			return toNumber(h.Sum(nil))
		}
		const content = "the content of an object in two parts"
		for cut := range len(content) + 1 {
			if got, want := a.join(sum(content[:cut]), sum(content[cut:]), int64(len(content)-cut)), sum(content); got != want {
				t.Errorf("%s, cut after %d bytes: %x, not %x", a.name, cut, got, want)
			}
		}
	}
	if joined != len(polynomials) {
		t.Errorf("%d of %d algorithms were tried", joined, len(polynomials))
	}
}
