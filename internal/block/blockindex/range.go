package blockindex

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// HeaderRange asks a blockserver for a Range, in the form of Range.String. If the response repeats the header, its body is
// the index, followed by the part of the frames that Index.Locate names. Otherwise the response has the whole block.
const HeaderRange = "Ashlar-Verified-Range"

// Range is the uncompressed bytes of consecutive pages, from From up to but excluding To.
type Range struct{ From, To int }

// Cover widens the byte range [from, to) to whole 16 KiB pages, within a block of plainSize bytes.
func Cover(from, to, plainSize int) Range {
	return Range{from / PageSize * PageSize, min((to+PageSize-1)/PageSize*PageSize, plainSize)}
}

// ParseRange parses the result of Range.String. The error is InvalidArgument.
func ParseRange(s string) (Range, error) {
	first, second, _ := strings.Cut(s, "+")
	offset, badOffset := strconv.ParseUint(first, 10, 30)
	length, badLength := strconv.ParseUint(second, 10, 30)
	if badOffset != nil || badLength != nil {
		return Range{}, protocol.Errorf(protocol.InvalidArgument, "%s must be OFFSET+LENGTH in bytes, not %s", HeaderRange, protocol.Quote(s))
	}
	return Range{int(offset), int(offset + length)}, nil
}

// String returns OFFSET+LENGTH.
func (r Range) String() string { return strconv.Itoa(r.From) + "+" + strconv.Itoa(r.Len()) }

// Len returns the range's length in uncompressed bytes.
func (r Range) Len() int { return r.To - r.From }

// Check returns RangeInvalid unless r is one or more whole pages of a block of this size.
func (r Range) Check(plainSize int) error {
	if r.From < 0 || r.To <= r.From || r != Cover(r.From, r.To, plainSize) {
		return protocol.Errorf(protocol.RangeInvalid, "range %s must be whole pages of %d bytes in a block of %d bytes", r, PageSize, plainSize)
	}
	return nil
}

// WholeSegments returns r, extended to the bounds of its segments. A compressed block is decoded in these units.
func (r Range) WholeSegments(plainSize int) Range {
	return Range{r.From / segmentSize * segmentSize, min(Segments(r.To)*segmentSize, plainSize)}
}

// ExpectedSize returns how large a buffer for the response to HeaderRange should be; plainSize if r is empty. A file
// without an index is sent whole, but such files are rarely larger than protocol.DefaultBlockSize.
func (r Range) ExpectedSize(plainSize int) int {
	if r.Len() <= 0 || plainSize <= protocol.DefaultBlockSize {
		return plainSize
	}
	return min(Size(plainSize)+(Segments(r.To)-r.From/segmentSize)*segmentSize, plainSize)
}

// Decompressor decodes zstd frames into dst[:0], and fails if the capacity of dst is too small.
type Decompressor func(dst, frames []byte) ([]byte, error)

// Decode returns the verified bytes of r from the body of a response to HeaderRange. They begin at the start of buf, which
// needs the capacity for r.WholeSegments. Errors: RangeInvalid, Corrupt, HashMismatch, and those of decompress.
func Decode(buf, body []byte, block protocol.Hash, plainSize int, r Range, decompress Decompressor) ([]byte, error) {
	if err := r.Check(plainSize); err != nil {
		return nil, err
	}
	x, err := Parse(body, plainSize)
	if err != nil {
		return nil, err
	}
	if !x.hashes.Match(block, plainSize) {
		return nil, protocol.Errorf(protocol.HashMismatch, "the page hashes in the block index do not match block %s", block)
	}
	plain, err := x.extract(buf[:0], body[Size(plainSize):], r, decompress)
	if err != nil {
		return nil, err
	}
	number := r.From / PageSize
	for page := range slices.Chunk(plain, PageSize) {
		if hashPage(page, number) != x.hashes.at(number) {
			return nil, protocol.Errorf(protocol.HashMismatch, "page %d of block %s does not match its hash", number, block)
		}
		number++
	}
	return plain, nil
}

// extract decodes exactly the bytes of r from the stored zstd data, without verifying them.
func (x Index) extract(dst, stored []byte, r Range, decompress Decompressor) ([]byte, error) {
	from, to := x.Locate(r)
	if len(stored) != to-from {
		return nil, protocol.Errorf(protocol.Corrupt, "range %s has %d stored bytes, but the block index says %d", r, len(stored), to-from)
	}
	if x.layout == Raw {
		for at := r.From; at < r.To; at += PageSize {
			dst = append(dst, stored[x.rawOffset(at)-from:][:min(PageSize, r.To-at)]...)
		}
		return dst, nil
	}
	segments := r.WholeSegments(x.plainSize)
	plain, err := decompress(dst, stored)
	if err != nil {
		return nil, err
	}
	if len(plain) != segments.Len() {
		return nil, protocol.Errorf(protocol.Corrupt, "the frames of range %s decode to %d bytes", segments, len(plain))
	}
	return append(dst, plain[r.From-segments.From:][:r.Len()]...), nil
}
