package minioadmin

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/minio/minioseal"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// An encrypted body is a salt, a byte for the cipher, a nonce, and authenticated chunks. Its key derives from the caller's secret.
const (
	saltSize, headerSize, tagSize = minioseal.SaltSize, minioseal.HeaderSize, minioseal.TagSize

	// maxDerivations bounds the key derivations that run at once, with 64 MiB each. maxQueued includes those that wait.
	maxDerivations, maxQueued = 2, 64
)

// bodyKey encrypts the bodies of one call. The response reuses the request's key with a new nonce, which saves a derivation.
type bodyKey struct{ salt, key []byte }

func (s *Server) deriveKey(ctx context.Context, secret access.Key, salt []byte) (*bodyKey, error) {
	defer s.queued.Add(-1)
	if s.queued.Add(1) > maxQueued {
		return nil, protocol.Errorf(protocol.Busy, "%d admin calls are already waiting for a key derivation; retry later", maxQueued)
	}
	select {
	case s.deriving <- struct{}{}:
		defer func() { <-s.deriving }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return &bodyKey{salt, minioseal.DeriveKey(secret.SecretText(), salt)}, nil
}

// readSalt checks the header of an encrypted body.
func readSalt(body []byte) ([]byte, error) {
	if len(body) < headerSize+tagSize {
		return nil, invalid("an encrypted body must have at least %d bytes, not %d", headerSize+tagSize, len(body))
	}
	if id := body[saltSize]; id != minioseal.AESGCM && id != minioseal.ChaCha20 {
		return nil, invalid("the body must be encrypted with cipher 0 or 1, not %d; use a client that is not built for FIPS", id)
	}
	return body[:saltSize], nil
}

// decrypt takes a body that readSalt has accepted.
func (k *bodyKey) decrypt(body []byte) ([]byte, error) {
	plain, err := minioseal.Open(body[saltSize], k.key, body[saltSize+1:headerSize], body[headerSize:])
	if err != nil {
		return nil, invalid("the body cannot be decrypted; encrypt it with the secret key that signs the request")
	}
	return plain, nil
}

func (k *bodyKey) encrypt(plain []byte) ([]byte, error) {
	nonce := securerandom.Bytes(minioseal.NonceSize)
	chunks, err := minioseal.Seal(minioseal.AESGCM, k.key, nonce, plain)
	return slices.Concat(k.salt, []byte{minioseal.AESGCM}, nonce, chunks), err
}
