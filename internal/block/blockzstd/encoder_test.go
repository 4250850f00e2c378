package blockzstd

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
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

// If an upgrade of the library fails this test, `ashlar heal` no longer reproduces the shards of existing stripes.
func TestEncodingsHaveTheBytesOfRelease09(t *testing.T) {
	e, err := NewEncoder()
	if err != nil {
		t.Fatal(err)
	}
	const want = "32a36d5a375e42d0b1dbdc88e8290a8e8388c8673f35a82d279b6679782dd318"
	random, sum := rand.NewPCG(1, 2), sha256.New()
	for block := range 60 {
		var plain []byte
		for len(plain) < 64<<(block/4) {
			// Small values are the most frequent ones, as in real files.
			n := random.Uint64() >> (40 + random.Uint64()%24)
			switch block % 4 {
			case 0:
				plain = fmt.Appendf(plain, "{\"id\": %d, \"name\": \"%x\"}\n", n, n%1000)
			case 1:
				plain = binary.LittleEndian.AppendUint64(plain, n)
			case 2:
				plain = fmt.Appendf(plain, "\tVPADD%c Z%d, K%d // 62%08x\n", 'A'+n%26, n%32, n%7, n)
			default:
				plain = binary.AppendUvarint(plain, n)
			}
		}
		for frames := range e.Encodings(plain) {
			sum.Write(frames)
		}
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != want {
		t.Errorf("the encodings have the hash %s", got)
	}
}
