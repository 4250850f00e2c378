// Package blockindex verifies a range of a block against the hash of the whole block. A block's index has a hash for
// each page of 16 KiB, and says where each segment of 128 KiB lies in the zstd frames. A blockserver derives the index
// from the frames, and sends it with the part of the frames that a range needs.
//
// The reader trusts nothing in an index. [Decode] checks the page hashes against the block's hash, and the decoded
// bytes against the page hashes. So a wrong offset can only make a read fail.
package blockindex

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

// An index is a skippable zstd frame. The first two numbers are little endian, as zstd requires:
//
//	offset size
//	     0    4  magic 0x184D2A5B
//	     4    4  bytes after this field
//	     8    4  Layout
//	    12    4  CRC32C of the frames
//	    16       for each page: its hash, 32 bytes
//	             for each segment: the offset of its end in the frames, uint32
const (
	magic       = 0x184D2A5B
	fixedSize   = 16
	segmentSize = blockzstd.SegmentSize

	// MinBlockSize is the uncompressed size of the smallest block with an index.
	MinBlockSize = segmentSize + 1
	// MaxSize is the length of the largest index.
	MaxSize = fixedSize + protocol.MaxBlockSize/PageSize*protocol.HashSize + protocol.MaxBlockSize/segmentSize*4
)

// Layout says whether a block's 128 KiB segments are stored raw or compressed in its zstd frames.
type Layout uint32

const (
	// Raw means that each segment is an uncompressed zstd block, so single pages can be read.
	Raw Layout = 1
	// Compressed means that each segment is a zstd frame.
	Compressed Layout = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Size returns the length of the index for a block of this uncompressed size.
func Size(plainSize int) int { return fixedSize + hashesSize(plainSize) + 4*Segments(plainSize) }

// Segments returns the number of segments in a block.
func Segments(plainSize int) int { return (plainSize + segmentSize - 1) / segmentSize }

// Encode returns the index of frames whose segments end at these offsets. The checksum lets the scrub find a flipped
// bit that zstd ignores, but that would invalidate the parity of a stripe.
func Encode(frames []byte, layout Layout, ends []int, hashes Hashes) []byte {
	size := fixedSize + len(hashes) + 4*len(ends)
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, size), magic)
	b = binary.LittleEndian.AppendUint32(b, uint32(size-8))
	b = binary.BigEndian.AppendUint32(b, uint32(layout))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(frames, castagnoli))
	b = append(b, hashes...)
	for _, end := range ends {
		b = binary.BigEndian.AppendUint32(b, uint32(end))
	}
	return b
}

// ShowsChangedFrames reports whether a stored index differs from the one computed now because the frames have changed,
// and not the index. Then only the checksum differs, and in more than one byte. Both must have the same length.
func ShowsChangedFrames(stored, computed []byte) bool {
	const checksumAt = fixedSize - crc32.Size
	inChecksum := 0
	for i := range stored {
		switch {
		case stored[i] == computed[i]:
		case i < checksumAt || i >= fixedSize:
			return false
		default:
			inChecksum++
		}
	}
	return inChecksum > 1
}

// Index is a parsed index. It refers to the bytes that were parsed.
type Index struct {
	plainSize int
	layout    Layout
	hashes    Hashes
	ends      []byte
}

// Parse parses the index at the start of b. It checks the structure, but not the hashes. The error is Corrupt.
func Parse(b []byte, plainSize int) (Index, error) {
	size := Size(plainSize)
	if plainSize < MinBlockSize || plainSize > protocol.MaxBlockSize || len(b) < size ||
		binary.LittleEndian.Uint32(b) != magic || binary.LittleEndian.Uint32(b[4:]) != uint32(size-8) {
		return Index{}, protocol.Errorf(protocol.Corrupt, "the block index is truncated, or is not that of a block of %d bytes", plainSize)
	}
	middle := fixedSize + hashesSize(plainSize)
	x := Index{plainSize, Layout(binary.BigEndian.Uint32(b[8:])), b[fixedSize:middle], b[middle:size]}
	if x.layout != Raw && x.layout != Compressed {
		return Index{}, protocol.Errorf(protocol.Corrupt, "the block index has the unknown layout %d", x.layout)
	}
	for segment := range Segments(plainSize) {
		least := 1
		if x.layout == Raw {
			least = x.plainEnd(segment) - segment*segmentSize
		}
		if end := x.end(segment); end < x.end(segment-1)+least || end > protocol.MaxStoredSize {
			return Index{}, protocol.Errorf(protocol.Corrupt, "the block index has the invalid offset %d for segment %d", end, segment)
		}
	}
	return x, nil
}

// Locate returns the byte range of the stored zstd frames that holds the uncompressed range r, which must have passed
// Range.Check.
func (x Index) Locate(r Range) (from, to int) {
	if x.layout == Raw {
		return x.rawOffset(r.From), x.rawOffset(r.To-1) + 1
	}
	return x.end(r.From/segmentSize - 1), x.end((r.To - 1) / segmentSize)
}

func (x Index) end(segment int) int {
	if segment < 0 {
		return 0
	}
	return int(binary.BigEndian.Uint32(x.ends[4*segment:]))
}

func (x Index) plainEnd(segment int) int { return min((segment+1)*segmentSize, x.plainSize) }

// rawOffset maps an offset in the block's content to its offset in the stored zstd frames, for the layout Raw.
func (x Index) rawOffset(plain int) int {
	segment := plain / segmentSize
	return x.end(segment) - (x.plainEnd(segment) - plain)
}
