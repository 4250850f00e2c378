// Package blockzstd encodes a block as zstd frames (RFC 8878). Each SegmentSize bytes of the block can be decoded
// without the others, so that a range read needs only a part of the frames.
//
// Parity covers the encoded bytes, and `ashlar heal` reproduces them from the plain bytes. So an encoding that a release
// has written must stay in [Encoder.Encodings].
package blockzstd

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

// Level is a compression level.
type Level uint8

// The compression levels have the numbers of pb.Compression. Fast is the default.
const (
	Fast Level = iota
	Off
	Better
)

const (
	// SegmentSize is the number of uncompressed bytes in a compressed frame, and in a zstd block of a raw frame.
	SegmentSize = 128 << 10
	// smallestSampled is the smallest block that is sampled first to decide whether compression is worthwhile. Without
	// sampling, clients would waste much CPU time on images, archives and encrypted data.
	smallestSampled = 256 << 10
	// sampleSize is the length of a sample, and sampleEvery the distance between two.
	sampleSize  = 2 << 10
	sampleEvery = 64 << 10
)

// Encoder encodes blocks with pooled state. It is safe for concurrent use.
type Encoder struct{ fast, better *zstd.Encoder }

// NewEncoder returns an Encoder. Its frames have no checksum, because readers verify the block's hash.
func NewEncoder() (*Encoder, error) {
	shared, noChecksum := zstd.WithEncoderConcurrency(memlimit.Current().Codecs(1)), zstd.WithEncoderCRC(false)
	// A frame has one segment, so a wider window would give the same bytes, and take 8 MiB for each CPU.
	window := zstd.WithWindowSize(SegmentSize)
	fast, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), window, shared, noChecksum)
	if err != nil {
		return nil, err
	}
	better, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), window, shared, noChecksum)
	return &Encoder{fast, better}, err
}

// Encode appends the frames of plain to dst: one for each segment, or one raw frame if the block does not shrink.
func (e *Encoder) Encode(dst, plain []byte, level Level) []byte {
	if level == Off && len(plain) > 0 || len(plain) >= smallestSampled && !e.hasShrinkingSample(dst, plain) {
		return AppendRaw(dst, plain)
	}
	encoder := e.fast
	if level == Better {
		encoder = e.better
	}
	if len(plain) <= SegmentSize {
		return encoder.EncodeAll(plain, dst)
	}
	out := dst
	for segment := range slices.Chunk(plain, SegmentSize) {
		out = encoder.EncodeAll(segment, out)
	}
	if len(out)-len(dst) >= len(plain) {
		return AppendRaw(dst, plain)
	}
	return out
}

// Encodings yields the frames that the SDK may have made of plain, at any level. It can miss those of releases up to 0.7,
// whose version of the library compresses some blocks differently.
func (e *Encoder) Encodings(plain []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, level := range []Level{Fast, Off, Better} {
			if !yield(e.Encode(nil, plain, level)) {
				return
			}
		}
		// Releases before 0.5 compress a block as one frame.
		whole, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
		if err == nil {
			yield(whole.EncodeAll(plain, nil))
		}
	}
}

// hasShrinkingSample reports whether any sample of plain shrinks. It uses the spare capacity of dst.
func (e *Encoder) hasShrinkingSample(dst, plain []byte) bool {
	for at := 0; at+sampleSize <= len(plain); at += sampleEvery {
		if encoded := e.fast.EncodeAll(plain[at:at+sampleSize], dst); len(encoded)-len(dst) < sampleSize {
			return true
		}
	}
	return false
}

// AppendRaw appends plain, which must not be empty, to dst as one frame of uncompressed zstd blocks.
func AppendRaw(dst, plain []byte) []byte {
	const (
		magic = 0xFD2FB528
		// descriptor says that the frame has a content size of 4 bytes and no checksum.
		descriptor = 2 << 6
		// window is 128 KiB, the least that allows blocks of SegmentSize.
		window = 7 << 3
	)
	dst = binary.LittleEndian.AppendUint32(dst, magic)
	dst = append(dst, descriptor, window)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(plain)))
	for len(plain) > 0 {
		n := min(len(plain), SegmentSize)
		head := uint32(n) << 3
		if n == len(plain) {
			head |= 1 // the last one
		}
		dst = append(dst, byte(head), byte(head>>8), byte(head>>16))
		dst = append(dst, plain[:n]...)
		plain = plain[n:]
	}
	return dst
}
