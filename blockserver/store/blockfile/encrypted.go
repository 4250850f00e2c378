package blockfile

import (
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// A block file in an encrypted folder has the same header, with a magic that zstd refuses and format 2. The frames
// follow as one encrypted record (package atrest), which authenticates the block's hash. The stored size is still the
// length of the frames, because write acknowledgements and stripes use it.
//
// With an index, the format is 3, and the index and the frames are one paged record, so that a range can be decrypted.
//
// The header stays unencrypted, so raising the file's version (a touch) rewrites only one slot of the header. The
// header is not authenticated: verifying the block's hash confirms the two sizes in it, and a block whose header is
// damaged can still be recovered.
const (
	encryptedMagic         = 0x58485341 // "ASHX"
	encryptedFormat        = 2
	encryptedIndexedFormat = 3
	sealPurpose            = "block"
)

// MaxFileSize is the length of the largest block file without an index.
const MaxFileSize = HeaderSize + protocol.MaxStoredSize + atrest.Overhead

// FileSize returns the length that the file with this header has.
func (h *Header) FileSize() int64 {
	size := h.BodySize()
	switch {
	case h.Encrypted && h.Indexed:
		size = atrest.PagedSize(size)
	case h.Encrypted:
		size += atrest.Overhead
	}
	return HeaderSize + int64(size)
}

func (h *Header) magicAndFormat() (uint32, uint16) {
	switch {
	case h.Encrypted && h.Indexed:
		return encryptedMagic, encryptedIndexedFormat
	case h.Encrypted:
		return encryptedMagic, encryptedFormat
	case h.Indexed:
		return magic, indexedFormat
	}
	return magic, format
}

// SealFrames encrypts the frames and appends them to dst, as the body of a block file without an index.
func SealFrames(key *atrest.Key, h protocol.Hash, frames, dst []byte) []byte {
	return key.Seal(dst, sealPurpose, frames, h[:])
}

// OpenFrames decrypts what follows the header in a file without an index, in place. The frames are a part of body, or
// all of it if key is nil. The error is Corrupt.
func OpenFrames(key *atrest.Key, h protocol.Hash, body []byte) (frames []byte, err error) {
	if key == nil {
		return body, nil
	}
	begin := min(len(body), atrest.SaltSize)
	return key.Open(body[begin:begin], sealPurpose, body, h[:])
}
