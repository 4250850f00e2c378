package s3

import (
	"crypto/md5"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestBesideHash: the sum is right for every way to cut the content, though the caller uses its buffer again.
func TestBesideHash(t *testing.T) {
	content := make([]byte, 3*besidePiece+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for _, size := range []int{0, 1, besideFrom, besideFrom + 1, besidePiece, besideFrom + besidePiece, len(content)} {
		for _, step := range []int{1000, besideFrom, besidePiece, len(content)} {
			h, buffer := &besideHash{hash: md5.New()}, make([]byte, step)
			for part := range slices.Chunk(content[:size], step) {
				h.write(buffer[:copy(buffer, part)])
				clear(buffer)
			}
			if got, want := [md5.Size]byte(h.sum()), md5.Sum(content[:size]); got != want {
				t.Errorf("%d bytes in steps of %d: %x, want %x", size, step, got, want)
			}
		}
	}
}
