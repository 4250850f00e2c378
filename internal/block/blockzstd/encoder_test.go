package blockzstd

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func TestEncodings(t *testing.T) {
	e, err := NewEncoder()
	if err != nil {
		t.Fatal(err)
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	released, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false))
	if err != nil {
		t.Fatal(err)
	}
	noise := make([]byte, 4*SegmentSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := []byte(hex.Dump(noise[:SegmentSize]))
	copy(text[SegmentSize-2000:], text[:2000]) // a match at the longest distance within a segment
	for _, size := range []int{1, 1000, 70_000, SegmentSize, SegmentSize + 1, SegmentSize + 255, 2*SegmentSize + 1000, 4 * SegmentSize} {
		for _, plain := range [][]byte{noise[:size], text[:size]} {
			all := slices.Collect(e.Encodings(plain))
			for i, frames := range all {
				if got, err := decoder.DecodeAll(frames, make([]byte, 0, size)); err != nil || !bytes.Equal(got, plain) {
					t.Errorf("encoding %d of %d bytes: %v", i, size, err)
				}
			}
			if !bytes.Equal(all[len(all)-1], released.EncodeAll(plain, nil)) {
				t.Errorf("%d bytes: the encoding of release 0.4 is missing", size)
			}
		}
		var segments []byte
		for segment := range slices.Chunk(text[:size], SegmentSize) {
			segments = released.EncodeAll(segment, segments)
		}
		if !bytes.Equal(e.Encode(nil, text[:size], Fast), segments) {
			t.Errorf("%d bytes: the encoding differs from that of release 0.9, which has a wider window", size)
		}
		if size > SegmentSize && !bytes.Equal(e.Encode(nil, noise[:size], Fast), AppendRaw(nil, noise[:size])) {
			t.Errorf("%d incompressible bytes are not one raw frame", size)
		}
	}
}
