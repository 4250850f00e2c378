package heal

import (
	"context"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

// content is a block that was read from a source. frames is nil if the source has only uncompressed bytes.
type content struct{ plain, frames []byte }

// reader reads a candidate for a lost block from one source. It returns empty content if the source has none, and
// records errors for the user. It may be called repeatedly.
type reader func(ctx context.Context) content

func newDecoder(concurrency int) (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.IgnoreChecksum(true), zstd.WithDecoderConcurrency(concurrency),
		zstd.WithDecoderMaxMemory(protocol.MaxBlockSize), zstd.WithDecoderMaxWindow(protocol.MaxBlockSize))
}

// decode decompresses zstd frames. It returns empty content unless the result matches hash.
func (h *healer) decode(hash protocol.Hash, frames []byte) content {
	plain, err := h.decoder.DecodeAll(frames, nil)
	if err != nil || hash.Verify(plain) != nil {
		return content{}
	}
	return content{plain, frames}
}

// framesInForm returns the block in exactly the compressed encoding from which its stripe's parity was computed, or nil
// if that cannot be reproduced.
func (h *healer) framesInForm(c content, shard parity.Block) []byte {
	if len(c.plain) == 0 {
		return nil
	}
	if c.frames != nil && shard.Fits(c.frames) {
		return c.frames
	}
	for frames := range h.encoder.Encodings(c.plain) {
		if shard.Fits(frames) {
			return frames
		}
	}
	return nil
}
