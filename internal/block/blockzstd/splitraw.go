package blockzstd

import (
	"bytes"
	"encoding/binary"
)

const (
	// rawPrefix is the header of a raw frame up to its content size.
	rawPrefix          = "\x28\xb5\x2f\xfd\x80\x38"
	rawHeaderSize      = len(rawPrefix) + 4
	rawBlockHeaderSize = 3
)

// RawSize returns the length of the frame that AppendRaw makes of n bytes.
func RawSize(n int) int { return rawHeaderSize + n + (n+SegmentSize-1)/SegmentSize*rawBlockHeaderSize }

// SplitRaw returns the plain segments of a frame without copying them, or nil unless AppendRaw makes exactly this frame.
func SplitRaw(frame []byte) (segments [][]byte) {
	if len(frame) < rawHeaderSize || !bytes.HasPrefix(frame, []byte(rawPrefix)) {
		return nil
	}
	left := int(binary.LittleEndian.Uint32(frame[len(rawPrefix):]))
	if left < 0 || left > len(frame) || RawSize(left) != len(frame) {
		return nil
	}
	for rest := frame[rawHeaderSize:]; left > 0; {
		n := min(left, SegmentSize)
		head := n << 3
		if left -= n; left == 0 {
			head |= 1
		}
		if int(rest[0])|int(rest[1])<<8|int(rest[2])<<16 != head {
			return nil
		}
		segments, rest = append(segments, rest[rawBlockHeaderSize:][:n]), rest[rawBlockHeaderSize+n:]
	}
	return segments
}
