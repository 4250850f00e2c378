package blockfile

import (
	"bytes"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

// NewIndex returns the index with which readers fetch and verify byte ranges of a block. The frames must be verified
// already. It returns nil if hashes is nil, or if the block's segments cannot be decoded separately, as in the
// compressed blocks of releases before 0.5.
func NewIndex(frames []byte, plainSize int, hashes blockindex.Hashes) []byte {
	if hashes == nil {
		return nil
	}
	if l, err := scanFrames(frames); err != nil || l.raw && !hasWholePages(frames) {
		return nil // Verify returns no page hashes for such frames, so CheckBody would reject their index.
	}
	layout, ends := blockindex.Raw, findRawSegments(frames)
	if ends == nil {
		layout, ends = blockindex.Compressed, findCompressedSegments(frames)
	}
	if len(ends) != blockindex.Segments(plainSize) {
		return nil
	}
	return blockindex.Encode(frames, layout, ends, hashes)
}

// findRawSegments returns where each segment ends, if frames is one frame with an uncompressed zstd block per segment.
func findRawSegments(frames []byte) (ends []int) {
	var head zstd.Header
	if head.Decode(frames) != nil {
		return nil
	}
	for at := head.HeaderSize; at+blockHeaderSize <= len(frames); {
		kind, size, last := parseBlockHeader(frames[at:])
		at += blockHeaderSize + size
		if kind != blockRaw || last != (at == len(frames)) || !last && size != blockzstd.SegmentSize {
			return nil
		}
		if ends = append(ends, at); last {
			return ends
		}
	}
	return nil
}

// findCompressedSegments returns where each frame ends, if all but the last declare the size of a segment.
func findCompressedSegments(frames []byte) (ends []int) {
	for rest := frames; len(rest) > 0; {
		var head zstd.Header
		err := head.Decode(rest)
		if err == nil {
			rest, _, err = skipBlocks(rest[head.HeaderSize:], 0)
		}
		if head.HasCheckSum {
			rest = rest[min(checksumSize, len(rest)):]
		}
		if err != nil || len(rest) > 0 && head.FrameContentSize != blockzstd.SegmentSize {
			return nil
		}
		ends = append(ends, len(frames)-len(rest))
	}
	return ends
}

// CheckBody verifies the frames of a file as Check does. If the file has an index, it also recomputes the index from
// the frames and compares the two.
func (c *Codec) CheckBody(h protocol.Hash, index, frames []byte, plainSize uint32) error {
	repaired, err := c.RecomputeIndex(h, index, frames, plainSize)
	if repaired != nil {
		return wrongIndexError()
	}
	return err
}

// RecomputeIndex is like CheckBody, but if only the index is damaged, it returns the right one and no error.
func (c *Codec) RecomputeIndex(h protocol.Hash, index, frames []byte, plainSize uint32) (repaired []byte, err error) {
	if len(index) == 0 {
		return nil, c.Check(h, frames, plainSize)
	}
	v, err := c.Verify(h, frames, int(plainSize))
	if err != nil {
		return nil, corrupt(err)
	}
	switch computed := NewIndex(frames, v.PlainSize, v.Hashes); {
	case bytes.Equal(index, computed):
		return nil, nil
	case len(index) != len(computed) || blockindex.ShowsChangedFrames(index, computed):
		return nil, wrongIndexError()
	default:
		return computed, nil
	}
}

func wrongIndexError() error {
	return protocol.Errorf(protocol.Corrupt, "the block index does not match the frames")
}
