package cut

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/ashlar/ashlar/protocol"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func resyncAll(t testing.TB, r io.Reader, size int) ([][]byte, error) {
	t.Helper()
	return cutWith(t, Config{Source: r, Size: size, Resync: true})
}

func lengthsOf(pieces [][]byte) (lengths []int) {
	for _, p := range pieces {
		lengths = append(lengths, len(p))
	}
	return lengths
}

// resyncSlowly is the rule without a rolling hash and without buffers.
func resyncSlowly(content []byte, size int) (pieces [][]byte) {
	endsAt := func(n int) bool {
		var h uint64
		for age := range window {
			h += gear[content[n-1-age]] << age
		}
		return h <= math.MaxUint64/uint64(size/8)
	}
	for len(content) > 0 {
		n := min(size/4, len(content))
		for n < min(size, len(content)) && !endsAt(n) {
			n++
		}
		pieces, content = append(pieces, content[:n]), content[n:]
	}
	return pieces
}

func FuzzResync(f *testing.F) {
	for _, n := range []int{0, 1, 1023, 1024, 1025, 1500, 4096, 4097, 100_000} {
		f.Add(noise(n), uint16(0))
		f.Add(slices.Concat(noise(n), make([]byte, 10_000), noise(n)), uint16(n))
	}
	f.Fuzz(func(t *testing.T, content []byte, more uint16) {
		size := MinByContent + int(more)
		want := resyncSlowly(content, size)
		for _, deliver := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
			if got, err := resyncAll(t, deliver(bytes.NewReader(content)), size); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
				t.Fatalf("got the lengths %v, want %v: %v", lengthsOf(got), lengthsOf(want), err)
			}
		}
	})
}

// TestBoundariesStay: with other boundaries, new objects would share no blocks with stored ones.
func TestBoundariesStay(t *testing.T) {
	for name, c := range map[string]struct {
		cfg  Config
		want []int
	}{
		"a bucket": {Config{Resync: true}, []int{359721, 264748, 410641, 529882, 270373, 430960, 426241, 453162}},
		"a put":    {Config{ByContent: true}, []int{568814, 732914, 536064, 776664, 527160, 4112}},
	} {
		c.cfg.Source, c.cfg.Size = bytes.NewReader(noise(3<<20)), protocol.DefaultBlockSize
		if got, err := cutWith(t, c.cfg); err != nil || !slices.Equal(lengthsOf(got), c.want) {
			t.Errorf("%s that cuts by content has the lengths %#v: %v", name, lengthsOf(got), err)
		}
	}
}

func TestPartsShareMostPieces(t *testing.T) {
	const size = 16 << 10
	content, known := noise(4<<20), map[string]bool{}
	whole, _ := resyncAll(t, bytes.NewReader(content), size)
	for _, p := range whole {
		known[string(p)] = true
	}
	spoiled := 0
	for part := range slices.Chunk(content, 8*size) {
		pieces, _ := resyncAll(t, bytes.NewReader(part), size)
		for _, p := range pieces {
			if !known[string(p)] {
				spoiled += len(p)
			}
		}
	}
	if spoiled == 0 || spoiled > len(content)/5 {
		t.Errorf("the borders of parts spoil %d of %d bytes", spoiled, len(content))
	}
}

func TestResyncReportsBrokenSource(t *testing.T) {
	for good := 0; good < 10_000; good += 97 {
		r := io.MultiReader(bytes.NewReader(noise(good)), iotest.ErrReader(io.ErrUnexpectedEOF))
		if _, err := resyncAll(t, r, MinByContent); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("after %d bytes: %v", good, err)
		}
	}
}

func TestLongStreamGetsLargePieces(t *testing.T) {
	r := &resyncer{source: NewSource(bytes.NewReader(noise(2 * largeSize))), pool: &countingPool{}, size: MinByContent, smallLeft: 2}
	for i := range 4 {
		if piece, err := r.fill(); err != nil || (len(piece) >= 1<<20) != (i >= 2) {
			t.Errorf("piece %d has %d bytes: %v", i, len(piece), err)
		}
	}
}

func TestLargestObjectFits(t *testing.T) {
	const maxParts, largest = 10_000, 5 << 40
	if most := max(smallPerStream, maxParts*smallPerPart) + maxParts + largest/(largeSize/leastShare); most > protocol.MaxPagesPerUpload*protocol.MaxBlocksPerPage {
		t.Errorf("an object may need %d blocks", most)
	}
	for _, size := range []int{protocol.MinBucketBlockSize, 300_000, protocol.DefaultBlockSize, protocol.MaxBucketBlockSize} {
		for length := int64(1); length < 5<<30; length += length/16 + 1 {
			if got := SizeForPart(size, length); got < size || got < largeSize && length > int64(got/leastShare)*smallPerPart {
				t.Fatalf("with the size %d, a part of %d bytes gets %d", size, length, got)
			}
		}
	}
	for length, want := range map[int64]int{64 << 20: 1 << 20, 128 << 20: 2 << 20, 5 << 30: 4 << 20, -1: 4 << 20} {
		if got := SizeForPart(protocol.DefaultBlockSize, length); got != want {
			t.Errorf("a part of %d bytes gets the size %d, want %d", length, got, want)
		}
	}
}
