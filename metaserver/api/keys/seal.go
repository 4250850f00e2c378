package keys

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// The format of an encrypted (sealed) secret:
//
//	format byte: 1 │ sealer 8 bytes │ nonce 12 bytes │ ciphertext 32 bytes │ tag 16 bytes
//
// An imported secret has the format byte 2. Its plain text is a length byte and the secret, padded with zeros to
// access.MaxSecretLength, so that the log does not show which secrets are short.
//
// The id of the key is authenticated too, so a secret cannot be moved to another key.
const (
	sealFormat   = 1
	sealImported = 2
	sealerSize   = 8
	sealOffset   = 1 + sealerSize
	sealPurpose  = "ashlar secrets of keys 1"
	// blockPurpose is the key derivation label that separates the keys for block access from the key that encrypts
	// secrets.
	blockPurpose = "ashlar secret of blocks 1"
	// MinFile is the least size of the file that a sealer is made from, in bytes.
	MinFile = 32
)

// Sealer encrypts the secrets of keys. It is safe for concurrent use.
type Sealer struct {
	// id identifies the encryption key. It is zero for the non-secret key of clusters without TLS (OpenSealer).
	id     [sealerSize]byte
	aead   cipher.AEAD
	blocks access.BlockSecret
	// sessions is the secret from which the keys of session tokens derive.
	sessions [32]byte
}

// NewSealer returns the sealer that belongs to a secret file. The same bytes always give the same one.
func NewSealer(file []byte) (*Sealer, error) {
	if len(file) < MinFile {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the file that protects the secrets of keys has %d bytes; it needs at least %d random ones",
			len(file), MinFile)
	}
	s, err := newSealer(file)
	if err != nil {
		return nil, err
	}
	id, err := hkdf.Key(sha256.New, file, nil, sealPurpose+" id", sealerSize)
	if err != nil {
		return nil, err
	}
	blocks, err := hkdf.Key(sha256.New, file, nil, blockPurpose, len(s.blocks))
	copy(s.id[:], id)
	copy(s.blocks[:], blocks)
	return s, err
}

// Blocks returns the secret from which the keys for block access derive; zero if the cluster has no TLS.
func (s *Sealer) Blocks() access.BlockSecret { return s.blocks }

// OpenSealer returns the sealer of clusters without TLS. Its key is not secret.
func OpenSealer() *Sealer {
	s, err := newSealer([]byte("no secret"))
	if err != nil {
		panic(err) // AES accepts every key of this size
	}
	return s
}

func newSealer(secret []byte) (*Sealer, error) {
	key, err := hkdf.Key(sha256.New, secret, nil, sealPurpose, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	sessions, err := hkdf.Key(sha256.New, secret, nil, sessionPurpose, 32)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return &Sealer{aead: aead, sessions: [32]byte(sessions)}, err
}

// Seal encrypts the secret of the key with this id.
func (s *Sealer) Seal(id string, secret access.Secret) []byte {
	return s.SealKey(access.Key{ID: id, Secret: secret})
}

// SealKey encrypts an access key's secret. Unlike Seal, it also supports imported secrets of variable length.
func (s *Sealer) SealKey(k access.Key) []byte {
	format, plain := byte(sealFormat), k.Secret[:]
	if k.Imported != "" {
		format, plain = sealImported, make([]byte, 1+access.MaxSecretLength)
		plain[0] = byte(copy(plain[1:], k.Imported))
	}
	return s.aead.Seal(append([]byte{format}, s.id[:]...), nil, plain, []byte(k.ID))
}

// HasSealed reports whether an encrypted secret of any kind carries the id of this Sealer's key.
func (s *Sealer) HasSealed(sealed []byte) bool {
	return len(sealed) >= sealOffset && bytes.Equal(sealed[1:sealOffset], s.id[:])
}

// Open decrypts what Seal has returned for the same id. It returns Unauthorized if another sealer
// has made it.
func (s *Sealer) Open(id string, sealed []byte) (secret access.Secret, err error) {
	k, err := s.OpenKey(id, sealed)
	return k.Secret, err
}

// OpenKey decrypts a secret that SealKey has encrypted for the access key with this id.
func (s *Sealer) OpenKey(id string, sealed []byte) (access.Key, error) {
	if len(sealed) < sealOffset || sealed[0] != sealFormat && sealed[0] != sealImported {
		return access.Key{}, protocol.Errorf(protocol.Unsupported, "the secret of the key %s has a format that this release does not know", id)
	}
	if by := sealed[1:sealOffset]; !bytes.Equal(by, s.id[:]) {
		why := "it was encrypted with a different ashlar-secrets.key than this metaserver has"
		if bytes.Equal(by, make([]byte, sealerSize)) {
			why = "it was made while the cluster had no TLS, so others may know it"
		}
		return access.Key{}, protocol.RefusedKey.Errorf("the secret of the key %s is not accepted: %s; make a new one with `ashlar key rotate`", id, why)
	}
	plain, err := s.aead.Open(nil, nil, sealed[sealOffset:], []byte(id))
	switch {
	case err != nil:
	case sealed[0] == sealFormat && len(plain) == access.SecretSize:
		return access.Key{ID: id, Secret: access.Secret(plain)}, nil
	case sealed[0] == sealImported && len(plain) == 1+access.MaxSecretLength && plain[0] <= access.MaxSecretLength:
		return access.NewKey(id, string(plain[1:][:plain[0]]))
	}
	return access.Key{}, protocol.Errorf(protocol.Corrupt, "the secret of the key %s is damaged; make a new one with `ashlar key rotate`", id)
}

// deriveUnusedSecret returns a secret for the key with this id that no client knows. It is always the same, so that a
// key which has it needs no other.
func (s *Sealer) deriveUnusedSecret(id string) access.Secret {
	mac := hmac.New(sha256.New, s.sessions[:])
	mac.Write([]byte("ashlar unused secret 1\x00" + id))
	return access.Secret(mac.Sum(nil))
}
