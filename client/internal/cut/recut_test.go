package cut

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
)

// recutAt cuts three pieces of 30 bytes from this offset on.
func recutAt(offset int64) func(*Piece) (size, count int) {
	return func(p *Piece) (size, count int) {
		if p.Offset != offset {
			return 0, 0
		}
		return 30, 3
	}
}

// TestRecut: the stream may end anywhere, or go on after the smaller pieces.
func TestRecut(t *testing.T) {
	for length, want := range map[int][]int{
		100: {100}, 130: {100, 30}, 131: {100, 30, 1}, 190: {100, 30, 30, 30}, 191: {100, 30, 30, 30, 1},
		200: {100, 30, 30, 30, 10}, 400: {100, 30, 30, 30, 100, 100, 10},
	} {
		content := noise(length)
		for _, deliver := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
			got, err := cutWith(t, Config{Source: deliver(bytes.NewReader(content)), Size: 100, Recut: recutAt(100)})
			if err != nil || !slices.Equal(lengthsOf(got), want) || !bytes.Equal(bytes.Join(got, nil), content) {
				t.Errorf("%d bytes have the lengths %v, want %v: %v", length, lengthsOf(got), want, err)
			}
		}
	}
}

func TestRecutReportsBrokenSource(t *testing.T) {
	for good := range 400 {
		r := io.MultiReader(bytes.NewReader(noise(good)), iotest.ErrReader(io.ErrUnexpectedEOF))
		if _, err := cutWith(t, Config{Source: r, Size: 100, Recut: recutAt(100)}); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("after %d bytes: %v", good, err)
		}
	}
}
