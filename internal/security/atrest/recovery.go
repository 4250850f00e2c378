package atrest

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"

	"github.com/ashlar/ashlar/protocol"
)

// WrappedSize is the length of what [Key.Wrap] returns: the encapsulated key, the key and a tag.
const WrappedSize = 32 + keySize + tagSize

// Wrap encrypts k for this public recovery key. It uses HPKE (RFC 9180) in the base mode, with DHKEM(X25519,
// HKDF-SHA256), HKDF-SHA256, AES-256-GCM and the info "ashlar 1 wrap PURPOSE". The error is InvalidArgument.
func (k *Key) Wrap(public []byte, purpose string) (wrapped []byte, err error) {
	recipient, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(public)
	if err == nil {
		wrapped, err = hpke.Seal(recipient, hpke.HKDFSHA256(), hpke.AES256GCM(), wrapInfo(purpose), k.secret())
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "invalid public recovery key: %w", err)
	}
	return wrapped, nil
}

// Unwrap is the inverse of [Key.Wrap]. The error is Corrupt, also for another recovery key.
func Unwrap(recovery *ecdh.PrivateKey, purpose string, wrapped []byte) (*Key, error) {
	private, err := hpke.NewDHKEMPrivateKey(recovery)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "invalid recovery key: %w", err)
	}
	secret, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.AES256GCM(), wrapInfo(purpose), wrapped)
	if err != nil || len(secret) != keySize {
		return nil, errDamaged(purpose)
	}
	return keyOf(secret), nil
}

func wrapInfo(purpose string) []byte { return []byte("ashlar 1 wrap " + purpose) }

// RecoveryKeyName returns the fingerprint of a public recovery key, which is the last group of characters in the
// printed key. It is no secret.
func RecoveryKeyName(public []byte) string {
	const alphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	sum := sha256.Sum256(append([]byte("ashlar recovery key 1"), public...))
	name := make([]byte, 5)
	for i := range name {
		name[i] = alphabet[int(sum[i])%len(alphabet)]
	}
	return string(name)
}
