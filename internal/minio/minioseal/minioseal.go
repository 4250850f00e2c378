// Package minioseal is the chunked encryption of MinIO's admin calls and of its stored identities.
//
// A message that is encrypted with a password is a salt, a byte for the cipher, a nonce, and authenticated chunks.
package minioseal

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"slices"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"
)

// The sizes are in bytes.
const (
	KeySize, SaltSize, NonceSize = 32, 32, 8
	HeaderSize                   = SaltSize + 1 + NonceSize
	ChunkSize, TagSize           = 16 << 10, 16
)

// These bytes name the ciphers.
const (
	AESGCM = iota
	ChaCha20
)

const (
	lastChunk                         = 0x80
	argonPasses, argonKiB, argonLanes = 1, 64 << 10, 4
)

// DeriveKey returns the key of a password. It needs 64 MiB.
func DeriveKey(password string, salt []byte) []byte {
	return argon2.IDKey([]byte(password), salt, argonPasses, argonKiB, argonLanes, KeySize)
}

// NewCipher returns the cipher that id names.
func NewCipher(id byte, key []byte) (cipher.AEAD, error) {
	switch id {
	case ChaCha20:
		return chacha20poly1305.New(key)
	case AESGCM:
		block, err := aes.NewCipher(key)
		if err != nil {
			return nil, err
		}
		return cipher.NewGCM(block)
	}
	return nil, fmt.Errorf("cipher %d is unknown", id)
}

// Open decrypts chunks.
func Open(id byte, key, nonce, chunks []byte) (plain []byte, err error) {
	c, err := NewCipher(id, key)
	if err != nil {
		return nil, err
	}
	err = eachChunk(c, nonce, chunks, ChunkSize+TagSize, func(nonce, chunk, associated []byte) (err error) {
		plain, err = c.Open(slices.Grow(plain, len(chunk)), nonce, chunk, associated)
		return err
	})
	return plain, err
}

// Seal encrypts a text to chunks.
func Seal(id byte, key, nonce, plain []byte) (chunks []byte, err error) {
	c, err := NewCipher(id, key)
	if err != nil {
		return nil, err
	}
	err = eachChunk(c, nonce, plain, ChunkSize, func(nonce, chunk, associated []byte) error {
		chunks = c.Seal(slices.Grow(chunks, len(chunk)+TagSize), nonce, chunk, associated)
		return nil
	})
	return chunks, err
}

// eachChunk calls do with the nonce and the associated data of each chunk of text.
func eachChunk(c cipher.AEAD, prefix, text []byte, size int, do func(nonce, chunk, associated []byte) error) error {
	nonce := make([]byte, c.NonceSize())
	copy(nonce[:NonceSize], prefix)
	associated := c.Seal([]byte{0}, nonce, nil, nil)
	for counter := uint32(1); ; counter++ {
		binary.LittleEndian.PutUint32(nonce[NonceSize:], counter)
		if len(text) <= size {
			associated[0] = lastChunk
			return do(nonce, text, associated)
		}
		if err := do(nonce, text[:size], associated); err != nil {
			return err
		}
		text = text[size:]
	}
}
