package blockfile

import (
	"bytes"
	"io"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

const (
	maxBodySize = blockindex.MaxSize + protocol.MaxStoredSize
	// MaxIndexedFileSize is the length of the largest block file of any format.
	MaxIndexedFileSize = HeaderSize + atrest.SaltSize + maxBodySize + (maxBodySize/atrest.PageSize+1)*atrest.PageOverhead

	frameMagic = "\x28\xb5\x2f\xfd"
)

// IndexSize returns the length of the index, which precedes the frames; 0 if the file has none.
func (h *Header) IndexSize() int {
	if !h.Indexed {
		return 0
	}
	return blockindex.Size(int(h.PlainSize))
}

// BodySize returns the length of the index and the frames, before encryption.
func (h *Header) BodySize() int { return h.IndexSize() + int(h.StoredSize) }

// SealBody appends to dst the encrypted bytes that follow the header. index may be nil.
func SealBody(key *atrest.Key, h protocol.Hash, index, frames, dst []byte) []byte {
	if index == nil {
		return SealFrames(key, h, frames, dst)
	}
	return key.SealPages(dst, sealPurpose, index, frames, h[:])
}

// NewBodyReader returns a reader of the index and the frames in an indexed file. key is nil for an unencrypted file.
func NewBodyReader(key *atrest.Key, h protocol.Hash, head Header, file io.ReaderAt) (io.ReaderAt, error) {
	body := io.NewSectionReader(file, HeaderSize, head.FileSize()-HeaderSize)
	if key == nil {
		return body, nil
	}
	return key.OpenPages(body, head.BodySize(), sealPurpose, h[:])
}

// OpenBody returns the index and the frames of a whole file, unverified. It decrypts in place. The error is Corrupt.
func OpenBody(key *atrest.Key, h protocol.Hash, head Header, file []byte) (index, frames []byte, err error) {
	if want := head.FileSize(); int64(len(file)) != want {
		return nil, nil, protocol.Errorf(protocol.Corrupt, "the file has %d bytes; its header says %d", len(file), want)
	}
	body := file[HeaderSize:]
	if key != nil && head.Indexed {
		body, err = key.OpenAllPages(sealPurpose, body, h[:])
	} else {
		body, err = OpenFrames(key, h, body)
	}
	if err != nil {
		return nil, nil, err
	}
	return body[:head.IndexSize()], body[head.IndexSize():], nil
}

// RecoverFrames returns the unverified frames of a file of any format; nil if they cannot be decrypted. The header may
// be damaged, and so may the index of an unencrypted file. It may overwrite file.
func RecoverFrames(key *atrest.Key, h protocol.Hash, file []byte) []byte {
	body := file[min(len(file), HeaderSize):]
	if key != nil {
		paged, err := key.OpenAllPages(sealPurpose, bytes.Clone(body), h[:])
		if err != nil {
			frames, _ := OpenFrames(key, h, body)
			return frames
		}
		body = paged
	}
	// Skip the index by searching for the first zstd frame. Four bytes of a hash in the index can look like the frame
	// magic, so everything after a match must parse as frames too.
	for at := 0; at <= min(blockindex.MaxSize, len(body)); at += 4 {
		if bytes.HasPrefix(body[at:], []byte(frameMagic)) {
			if _, err := scanFrames(body[at:]); err == nil {
				return body[at:]
			}
		}
	}
	return body
}
