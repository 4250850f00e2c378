package blocks

import (
	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
)

// Codec compresses and decompresses whole blocks with pooled state. It is safe for
// concurrent use; at most as many calls run at once as there are CPUs.
type Codec struct {
	encoder *blockzstd.Encoder
	decoder *zstd.Decoder
}

// NewCodec returns a codec. It decodes at most
// protocol.MaxBlockSize. It neither writes nor reads the optional checksum of a frame, because
// everybody checks a block against its hash, which is stronger.
func NewCodec() (*Codec, error) {
	n := memlimit.Current().Codecs(1)
	enc, err := blockzstd.NewEncoder()
	if err != nil {
		return nil, err
	}
	dec, err := zstd.NewReader(nil, zstd.IgnoreChecksum(true), zstd.WithDecoderConcurrency(n), zstd.WithDecoderMaxMemory(protocol.MaxBlockSize),
		zstd.WithDecoderMaxWindow(protocol.MaxBlockSize), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, err
	}
	return &Codec{encoder: enc, decoder: dec}, nil
}

// Encode is EncodeAt with the default level.
func (c *Codec) Encode(dst, plain []byte) []byte { return c.EncodeAt(dst, plain, blockzstd.Fast) }

// EncodeAt appends the zstd frames of plain to dst, at most MaxEncoded(len(plain)) bytes.
func (c *Codec) EncodeAt(dst, plain []byte, level blockzstd.Level) []byte {
	return c.encoder.Encode(dst, plain, level)
}

// MaxEncoded returns the maximum zstd size of n uncompressed bytes: 3 more bytes for each 64 KiB that do not shrink, a
// frame header of up to 18 bytes, and the checksum of 4 that other programs may add (RFC 8878).
func MaxEncoded(n int) int { return n + 3*(n>>16+1) + 22 }

// Decode decodes frames into dst[:0] and never grows it. It fails with SizeExceeded if
// the result does not fit, and with Corrupt if frames is not valid zstd. The caller
// checks the result against the block's hash.
func (c *Codec) Decode(dst, frames []byte) ([]byte, error) {
	out, err := c.decoder.DecodeAll(frames, dst[:0])
	switch {
	case err == zstd.ErrDecoderSizeExceeded || err == zstd.ErrWindowSizeExceeded:
		return nil, protocol.Errorf(protocol.SizeExceeded, "the block decodes to more than its %d bytes", cap(dst))
	case err != nil:
		return nil, protocol.Errorf(protocol.Corrupt, "not the zstd form of a block: %w", err)
	}
	return out, nil
}

// rawBlock is the type of a zstd block whose bytes are not compressed (RFC 8878, 3.1.1.2).
const rawBlock = 0

// unwrap returns the content of a frame that has only uncompressed blocks. Frames are like that if the data does not
// shrink. unwrap needs no decoder and no second buffer: it moves the bytes to the start of frame. For any other frame
// it returns false and changes nothing. The caller checks the result against the block's hash.
func unwrap(frame []byte) (plain []byte, ok bool) {
	at, ok := scanRaw(frame)
	if !ok {
		return nil, false
	}
	n := 0
	for last := false; !last; {
		size := 0
		_, size, last = blockHeader(frame[at:])
		at += blockHeaderSize
		n += copy(frame[n:], frame[at:at+size])
		at += size
	}
	return frame[:n], true
}

// scanRaw reports whether frame is one whole frame of uncompressed blocks.
func scanRaw(frame []byte) (headerSize int, ok bool) {
	var head zstd.Header
	if head.Decode(frame) != nil || head.Skippable || head.DictionaryID != 0 {
		return 0, false
	}
	end := head.HeaderSize
	for last := false; !last; {
		kind, size := 0, 0
		if kind, size, last = blockHeader(frame[end:]); kind != rawBlock {
			return 0, false
		}
		end += blockHeaderSize + size
		if end > len(frame) {
			return 0, false
		}
	}
	if head.HasCheckSum {
		end += frameChecksumSize
	}
	return head.HeaderSize, end == len(frame)
}

const (
	blockHeaderSize   = 3
	frameChecksumSize = 4
)

// blockHeader reads the header of a zstd block. kind is negative if b is too short.
func blockHeader(b []byte) (kind, size int, last bool) {
	if len(b) < blockHeaderSize {
		return -1, 0, true
	}
	h := int(b[0]) | int(b[1])<<8 | int(b[2])<<16
	return h >> 1 & 3, h >> 3, h&1 != 0
}
