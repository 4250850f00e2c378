package s3

import (
	"crypto/md5"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestBackgroundHash: the sum is right for every way to cut the content, though the caller uses its buffer again.
func TestBackgroundHash(t *testing.T) {
	content := make([]byte, 3*backgroundPiece+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for _, size := range []int{0, 1, backgroundFrom, backgroundFrom + 1, backgroundPiece, backgroundFrom + backgroundPiece, len(content)} {
		for _, step := range []int{1000, backgroundFrom, backgroundPiece, len(content)} {
			h, buffer := &backgroundHash{hash: md5.New()}, make([]byte, step)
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
