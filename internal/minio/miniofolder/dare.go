package miniofolder

import (
	"bytes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/ashlar/ashlar/internal/minio/minioseal"
)

// Encrypted content is a series of packages in the format DARE 2.0. The first bit of the nonce marks the last one.
//
//	0x20 | cipher | length - 1, 16 bits | nonce, 12 bytes | up to 64 KiB | tag
const (
	packageVersion, lastPackage   = 0x20, 0x80
	packageHeader, packagePayload = 16, 64 << 10
	packageOverhead               = packageHeader + minioseal.TagSize
)

var errCiphertext = damaged("its encrypted content fails authentication")

func divideUp(x, y int64) int64 { return (x + y - 1) / y }

func decryptedSize(size int64) int64 {
	return size - packageOverhead*divideUp(size, packagePayload+packageOverhead)
}

type decrypter struct {
	source io.Reader
	key    []byte

	cipher cipher.AEAD
	count  uint32
	ended  bool
	buffer []byte
}

// decrypt reads packages, of which the first has the given number.
func decrypt(key []byte, source io.Reader, first uint32) io.Reader {
	d := &decrypter{source: source, key: key, count: first}
	return &chunkReader{next: d.next}
}

func decryptAll(key, sealed []byte) ([]byte, error) {
	plain, err := io.ReadAll(decrypt(key, bytes.NewReader(sealed), 0))
	if err != nil || len(plain) == 0 {
		return nil, errCiphertext
	}
	return plain, nil
}

func (d *decrypter) next() ([]byte, error) {
	var header [packageHeader]byte
	_, err := io.ReadFull(d.source, header[:])
	switch {
	case errors.Is(err, io.EOF) && (d.ended || d.count == 0):
		return nil, io.EOF
	case err != nil:
		return nil, asFailure(err)
	case d.ended || header[0] != packageVersion:
		return nil, errCiphertext
	case d.cipher == nil:
		d.cipher, err = minioseal.NewCipher(header[1], d.key)
		if err != nil {
			return nil, asFailure(err)
		}
	}
	size := int(binary.LittleEndian.Uint16(header[2:])) + 1 + minioseal.TagSize
	d.buffer = slices.Grow(d.buffer[:0], size)[:size]
	if _, err := io.ReadFull(d.source, d.buffer); err != nil {
		return nil, asFailure(err)
	}
	associated, nonce := header[:4], header[4:]
	binary.LittleEndian.PutUint32(nonce[8:], binary.LittleEndian.Uint32(nonce[8:])^d.count)
	d.count++
	d.ended = nonce[0]&lastPackage != 0
	plain, err := d.cipher.Open(d.buffer[:0], nonce, d.buffer, associated)
	if err != nil {
		return nil, errCiphertext
	}
	return plain, nil
}
