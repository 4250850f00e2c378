package atrest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"encoding/binary"

	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// The header of a Stream is:
//
//	"ASHC" │ format uint16: 1 │ salt 32 bytes │ check 26 bytes
//
// The file's key and the header's check value are derived from the salt. Without the check value, a flipped bit in the
// salt would decrypt the whole file to noise, which a write-ahead log would mistake for a torn tail.
const streamMagic = "ASHC\x00\x01"

// StreamHeaderSize is the length of the header of a Stream.
const StreamHeaderSize = 64

// Stream encrypts one file with AES-256-CTR, at any offset. It authenticates nothing, so the content needs
// checksums of its own. Never store different bytes at one offset: a rewritten file needs a new Stream. It is safe
// for concurrent use.
type Stream struct{ cipher cipher.Block }

// NewStream returns the Stream for a new file, and the header to store with it. k must not be nil.
func (k *Key) NewStream(purpose string) (s *Stream, header []byte) {
	return k.streamOf(purpose, securerandom.Bytes(SaltSize))
}

// OpenStream returns the Stream of the file with this header. The error is Corrupt. k must not be nil.
func (k *Key) OpenStream(purpose string, header []byte) (*Stream, error) {
	if len(header) == StreamHeaderSize {
		if s, want := k.streamOf(purpose, header[len(streamMagic):][:SaltSize]); hmac.Equal(header, want) {
			return s, nil
		}
	}
	return nil, errDamaged("header of the " + purpose)
}

func (k *Key) streamOf(purpose string, salt []byte) (*Stream, []byte) {
	header := bytes.Join([][]byte{[]byte(streamMagic), salt, k.derive(salt, "check "+purpose)}, nil)
	return &Stream{newAES(k.derive(salt, "stream "+purpose))}, header[:StreamHeaderSize]
}

// XOR encrypts or decrypts src into dst, which may be src itself. offset is the place of src in the content,
// without the header.
func (s *Stream) XOR(dst, src []byte, offset int64) {
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(offset/aes.BlockSize))
	ctr := cipher.NewCTR(s.cipher, counter[:])
	ctr.XORKeyStream(skipped[:], skipped[:offset%aes.BlockSize])
	ctr.XORKeyStream(dst, src)
}
