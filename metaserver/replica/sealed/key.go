package sealed

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"strings"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

const (
	alphabet   = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	groupSize  = 5
	secretSize = 5 * groupSize
	keySize    = secretSize + groupSize
	// keyPurpose provides domain separation for values derived from a recovery key.
	keyPurpose = "ashlar recovery key 1"
)

// Key is a recovery key. It decrypts data that was encrypted for its public key.
type Key struct {
	// secret has the random characters.
	secret  string
	private *ecdh.PrivateKey
}

// NewKey generates a random recovery key.
func NewKey() (Key, error) {
	secret := securerandom.Bytes(secretSize)
	for i, b := range secret {
		secret[i] = alphabet[int(b)%len(alphabet)]
	}
	return keyOf(string(secret))
}

// KeyWith returns the key that has this private half. It can decrypt, but has no Text.
func KeyWith(private *ecdh.PrivateKey) Key { return Key{private: private} }

func keyOf(secret string) (Key, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, keyPurpose, 32)
	if err != nil {
		return Key{}, err
	}
	private, err := ecdh.X25519().NewPrivateKey(seed)
	return Key{secret, private}, err
}

// Text returns the key as people write it. It is a secret.
func (k Key) Text() string {
	text := k.secret + k.Name()
	groups := make([]string, 0, keySize/groupSize)
	for ; text != ""; text = text[groupSize:] {
		groups = append(groups, text[:groupSize])
	}
	return strings.Join(groups, "-")
}

// Public returns the public key.
func (k Key) Public() []byte { return k.private.PublicKey().Bytes() }

// Private returns the private key, which unlocks encrypted folders. It is a secret.
func (k Key) Private() *ecdh.PrivateKey { return k.private }

// Name returns the last five characters of the key's text, which identify the key and are not secret.
func (k Key) Name() string { return NameOf(k.Public()) }

// NameOf returns the non-secret name (the last five characters) of the recovery key with this public key.
func NameOf(public []byte) string { return atrest.RecoveryKeyName(public) }

// ParseKey reads a recovery key that somebody has typed. Its errors do not show the key.
func ParseKey(typed string) (Key, error) {
	var text strings.Builder
	for _, r := range strings.ToUpper(typed) {
		switch r {
		case '-', ' ', '\t', '\r', '\n':
			continue
		case 'O':
			r = '0'
		case 'I', 'L':
			r = '1'
		}
		if !strings.ContainsRune(alphabet, r) {
			return Key{}, protocol.Errorf(protocol.InvalidArgument,
				"this is not a recovery key: it has the character %s, and a recovery key has only digits and letters, and no U", protocol.Quote(string(r)))
		}
		text.WriteRune(r)
	}
	if text.Len() != keySize {
		return Key{}, protocol.Errorf(protocol.InvalidArgument, "this is not a recovery key: it has %d characters, and a recovery key has %d, in groups of %d",
			text.Len(), keySize, groupSize)
	}
	secret, name := text.String()[:secretSize], text.String()[secretSize:]
	k, err := keyOf(secret)
	if err == nil && k.Name() != name {
		err = protocol.Errorf(protocol.InvalidArgument, "there is a typing error in the recovery key: compare each character with what you have written down")
	}
	return k, err
}
