package atrest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// A record encrypted by Seal has this layout:
//
//	salt 32 bytes │ AES-256-GCM ciphertext │ tag 16 bytes
//
// Each record's key is derived from the Key by HKDF-SHA256, with the record's salt and the info "ashlar 1 record
// PURPOSE". The derived key is used once, so the nonce is zero. With random nonces under one key, a busy Raft log would
// reach GCM's limit of 2³² messages within weeks.
const (
	// SaltSize is the number of bytes before the ciphertext of a sealed record.
	SaltSize = 32
	// Overhead is the number of bytes that Seal's encryption adds to a record.
	Overhead = SaltSize + tagSize

	keySize   = 32
	tagSize   = 16
	nonceSize = 12
)

// Key is a folder key, or a key for temporary files. nil means no encryption. It is safe for concurrent use.
type Key struct {
	// secret returns the key bytes. It is a function so that fmt cannot print them, as it would for a pointer or slice
	// in an unexported field.
	secret func() []byte
}

// NewKey generates a random key. Unless it is wrapped, data encrypted with it is unreadable once the process ends.
func NewKey() *Key { return keyOf(securerandom.Bytes(keySize)) }

func keyOf(secret []byte) *Key { return &Key{func() []byte { return secret }} }

// ID returns a non-secret fingerprint of the key, or "" for nil. A folder's marker file stores it, to detect a key file
// that belongs to another folder.
func (k *Key) ID() string {
	if k == nil {
		return ""
	}
	return hex.EncodeToString(k.derive(nil, "id")[:8])
}

// Seal appends plain to dst, encrypted. [Key.Open] needs the same purpose and authenticated bytes, which are not
// stored. The free capacity of dst must not overlap plain. A nil Key appends plain as it is.
func (k *Key) Seal(dst []byte, purpose string, plain, authenticated []byte) []byte {
	if k == nil {
		return append(dst, plain...)
	}
	salt := securerandom.Bytes(SaltSize)
	dst = append(slices.Grow(dst, len(plain)+Overhead), salt...)
	return newGCM(k.derive(salt, "record "+purpose)).Seal(dst, make([]byte, nonceSize), plain, authenticated)
}

// Open appends the content of a sealed record to dst. To decrypt in place, dst is sealed[SaltSize:SaltSize];
// otherwise the two must not overlap. The error is Corrupt. A nil Key appends sealed as it is.
func (k *Key) Open(dst []byte, purpose string, sealed, authenticated []byte) ([]byte, error) {
	if k == nil {
		return append(dst, sealed...), nil
	}
	if len(sealed) < Overhead {
		return nil, errDamaged(purpose)
	}
	plain, err := newGCM(k.derive(sealed[:SaltSize], "record "+purpose)).Open(dst, make([]byte, nonceSize), sealed[SaltSize:], authenticated)
	if err != nil {
		return nil, errDamaged(purpose)
	}
	return plain, nil
}

func errDamaged(what string) error {
	return protocol.Errorf(protocol.Corrupt, "cannot decrypt the %s: it is damaged, or was encrypted with another key", what)
}

func (k *Key) derive(salt []byte, use string) []byte {
	return must(hkdf.Key(sha256.New, k.secret(), salt, "ashlar 1 "+use, keySize))
}

func newGCM(key []byte) cipher.AEAD { return must(cipher.NewGCM(newAES(key))) }

func newAES(key []byte) cipher.Block { return must(aes.NewCipher(key)) }

// must is for functions that fail only for a wrong size of a key, which is constant here.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
