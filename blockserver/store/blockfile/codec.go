package blockfile

import (
	"errors"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/protocol"
)

// blockTooLong is part of the decoder's message for a block of unknown length that does not
// fit into the remaining space. The decoder has no error type for this. TestAcceptRefuses
// checks the text.
const blockTooLong = "bigger than max block size"

// Codec verifies, compresses and decodes blocks. It reuses its buffers, so keep it in a
// pool. It is not safe for concurrent use.
type Codec struct {
	dec   *zstd.Decoder
	enc   *zstd.Encoder
	plain []byte
}

// NewCodec returns a Codec that works in the caller's goroutine only.
func NewCodec() (*Codec, error) {
	dec, err := zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxMemory(protocol.MaxBlockSize),
		zstd.WithDecoderMaxWindow(protocol.MaxBlockSize),
		zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, err
	}
	enc, err := zstd.NewWriter(nil,
		zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithLowerEncoderMem(true),
		zstd.WithEncoderCRC(true),
		zstd.WithZeroFrames(true))
	if err != nil {
		return nil, err
	}
	return &Codec{dec: dec, enc: enc}, nil
}

// Close releases the decoder.
func (c *Codec) Close() { c.dec.Close() }

// Compress appends plain to dst as one zstd frame with a checksum. Parts that do not shrink
// are stored uncompressed in the frame.
func (c *Codec) Compress(plain, dst []byte) []byte { return c.enc.EncodeAll(plain, dst) }

// CheckPlain verifies an uncompressed body against its hash and its declared size, which is -1 if unknown. Errors:
// TooLarge, ShortBody, SizeExceeded, HashMismatch.
func CheckPlain(h protocol.Hash, body []byte, declared int) error {
	if err := checkDeclared(len(body), declared); err != nil {
		return err
	}
	return h.Verify(body)
}

// Accept verifies a zstd body against its hash and its declared uncompressed size. That size is -1 if unknown; then
// protocol.MaxBlockSize is the limit. It returns the uncompressed size and the frames to store. These are the body
// itself, unless some readers cannot decode its window. Then Accept compresses the decoded bytes again and appends them
// to dst. Errors: TooLarge, ShortBody, SizeExceeded, HashMismatch, InvalidArgument for a body that is not zstd,
// Unsupported if it needs a dictionary or too large a window.
func (c *Codec) Accept(h protocol.Hash, body []byte, declared int, dst []byte) (size int, stored []byte, err error) {
	v, err := c.Verify(h, body, declared)
	if err != nil {
		return 0, nil, err
	}
	if v.WideWindow {
		body = c.Recompress(dst)
	}
	return v.PlainSize, body, nil
}

// Verified describes frames that match their hash.
type Verified struct {
	PlainSize int
	// Hashes are the per-page hashes for the index that lets readers verify a byte range. It is nil if the block cannot
	// have an index.
	Hashes blockindex.Hashes
	// WideWindow means that the frames need a larger zstd window than some clients can decode.
	WideWindow bool
}

// Verify checks a zstd body against its hash and declared size, as Accept does. It also returns the per-page hashes for
// the block's range index, which it computes along the way.
func (c *Codec) Verify(h protocol.Hash, body []byte, declared int) (v Verified, err error) {
	if len(body) > protocol.MaxStoredSize {
		return v, protocol.Errorf(protocol.TooLarge, "a compressed block must have at most %d bytes; this one has %d", protocol.MaxStoredSize, len(body))
	}
	if declared > protocol.MaxBlockSize {
		return v, tooLarge(declared)
	}
	l, err := scanFrames(body)
	if err != nil {
		return v, err
	}
	limit := protocol.MaxBlockSize
	if declared >= 0 {
		limit = declared
	}
	if l.declared > uint64(limit) {
		return v, sizeExceeded(limit)
	}
	asIs := l.window <= protocol.MaxZstdWindow
	if l.raw && asIs {
		hashes, err := checkRaw(h, body, l.rawSize, limit, declared)
		return Verified{PlainSize: l.rawSize, Hashes: hashes}, err
	}
	if l.hasSizes {
		limit = int(l.declared)
	}
	c.plain = slices.Grow(c.plain[:0], limit)
	plain, err := c.decodeFrames(body, c.plain[:0:limit])
	if err != nil {
		return v, err
	}
	if err := checkDeclared(len(plain), declared); err != nil {
		return v, err
	}
	got, hashes := blockindex.Sum(plain)
	v = Verified{PlainSize: len(plain), Hashes: hashes, WideWindow: !asIs}
	c.plain = plain
	return v, compareHashes(got, h)
}

// Recompress appends the block to dst with a window that every client can decode. The Codec's last call must have been
// a Verify that returned WideWindow.
func (c *Codec) Recompress(dst []byte) []byte { return c.Compress(c.plain, dst) }

// checkRaw verifies frames without compressed blocks, which have size bytes of content. It does not copy them.
func checkRaw(h protocol.Hash, body []byte, size, limit, declared int) (blockindex.Hashes, error) {
	if size > limit {
		return nil, sizeExceeded(limit)
	}
	if err := checkDeclared(size, declared); err != nil {
		return nil, err
	}
	if size >= blockindex.MinBlockSize && hasWholePages(body) {
		hashes := blockindex.NewHashes(size)
		for part := range rawBlocks(body) {
			hashes = hashes.Append(part)
		}
		return hashes, compareHashes(hashes.Root(), h)
	}
	hasher := protocol.NewHasher()
	for part := range rawBlocks(body) {
		_, _ = hasher.Write(part)
	}
	return nil, compareHashes(hasher.Sum(), h)
}

// hasWholePages reports whether every zstd block in a body of uncompressed zstd blocks starts at a content offset that
// is a multiple of blockindex.PageSize.
func hasWholePages(body []byte) bool {
	at := 0
	for part := range rawBlocks(body) {
		if at%blockindex.PageSize != 0 {
			return false
		}
		at += len(part)
	}
	return true
}

func compareHashes(got, want protocol.Hash) error {
	if got != want {
		return protocol.Errorf(protocol.HashMismatch, "bytes hash to %s, not to %s", got, want)
	}
	return nil
}

// Decode verifies the frames of a file against the block's hash and appends the uncompressed bytes to dst. If anything
// is wrong with them, the error is Corrupt.
func (c *Codec) Decode(h protocol.Hash, stored []byte, plainSize uint32, dst []byte) ([]byte, error) {
	begin, size := len(dst), int(plainSize)
	if _, err := scanFrames(stored); err != nil {
		return dst, corrupt(err)
	}
	dst = slices.Grow(dst, size)
	out, err := c.decodeFrames(stored, dst[:begin:begin+size])
	if err != nil {
		return dst[:begin], corrupt(err)
	}
	if len(out)-begin != size {
		return dst[:begin], protocol.Errorf(protocol.Corrupt, "the block has %d uncompressed bytes; its header says %d", len(out)-begin, size)
	}
	if err := h.Verify(out[begin:]); err != nil {
		return dst[:begin], corrupt(err)
	}
	return dst[:begin+size], nil
}

// Check verifies the frames of a file as Decode does, but does not return the bytes.
func (c *Codec) Check(h protocol.Hash, stored []byte, plainSize uint32) error {
	if l, err := scanFrames(stored); err == nil && l.raw {
		if _, err := checkRaw(h, stored, l.rawSize, protocol.MaxBlockSize, int(plainSize)); err != nil {
			return corrupt(err)
		}
		return nil
	}
	plain, err := c.Decode(h, stored, plainSize, c.plain[:0])
	c.plain = plain[:0]
	return err
}

// decodeFrames decodes body into the free capacity of dst.
func (c *Codec) decodeFrames(body, dst []byte) ([]byte, error) {
	out, err := c.dec.DecodeAll(body, dst)
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, zstd.ErrDecoderSizeExceeded) || strings.Contains(err.Error(), blockTooLong):
		return nil, sizeExceeded(cap(dst) - len(dst))
	default:
		return nil, notZstd(err)
	}
}

func checkDeclared(size, declared int) error {
	switch {
	case size > protocol.MaxBlockSize:
		return tooLarge(size)
	case declared > protocol.MaxBlockSize:
		return tooLarge(declared)
	case declared >= 0 && size > declared:
		return sizeExceeded(declared)
	case size < declared:
		return protocol.Errorf(protocol.ShortBody, "the body has %d uncompressed bytes, but %d were declared", size, declared)
	}
	return nil
}

func tooLarge(size int) error {
	return protocol.Errorf(protocol.TooLarge, "a block must have at most %d uncompressed bytes; this one has %d", protocol.MaxBlockSize, size)
}

func sizeExceeded(limit int) error {
	return protocol.Errorf(protocol.SizeExceeded, "the body decodes to more than %d bytes", limit)
}

func corrupt(err error) error {
	return protocol.Errorf(protocol.Corrupt, "stored bytes: %w", err)
}
