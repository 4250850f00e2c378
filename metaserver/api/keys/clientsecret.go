package keys

import (
	"bytes"

	"github.com/ashlar/ashlar/protocol"
)

// sealClientSecret is the format byte of an encrypted OIDC client secret. The layout matches that of an encrypted
// webhook token.
const sealClientSecret = 4

// clientContext binds a client secret to its issuer, so it is never sent to another.
func clientContext(issuer, clientID string) []byte {
	return []byte("provider\x00" + issuer + "\x00" + clientID)
}

// SealClientSecret encrypts the secret with which the leader redeems codes at an OIDC provider.
func (s *Sealer) SealClientSecret(issuer, clientID, secret string) []byte {
	return s.aead.Seal(append([]byte{sealClientSecret}, s.id[:]...), nil, []byte(secret), clientContext(issuer, clientID))
}

// OpenClientSecret decrypts what SealClientSecret has returned for the same issuer and client id.
func (s *Sealer) OpenClientSecret(issuer, clientID string, sealed []byte) (string, error) {
	if sealed, ok := bytes.CutPrefix(sealed, append([]byte{sealClientSecret}, s.id[:]...)); ok {
		if plain, err := s.aead.Open(nil, nil, sealed, clientContext(issuer, clientID)); err == nil {
			return string(plain), nil
		}
	}
	return "", protocol.Errorf(protocol.PreconditionFailed,
		"the client secret of the provider %s was stored for another issuer or client ID, or with a different ashlar-secrets.key; an operator must store it again", issuer)
}

func renewalContext(issuer, clientID string) []byte {
	return append([]byte("renewal\x00"), clientContext(issuer, clientID)...)
}

// SealRenewal encrypts a provider's tokens for the console, which keeps them in memory.
func (s *Sealer) SealRenewal(issuer, clientID string, plain []byte) []byte {
	return s.aead.Seal(nil, nil, plain, renewalContext(issuer, clientID))
}

// OpenRenewal decrypts what SealRenewal has returned for the same issuer and client id.
func (s *Sealer) OpenRenewal(issuer, clientID string, sealed []byte) ([]byte, error) {
	return s.aead.Open(nil, nil, sealed, renewalContext(issuer, clientID))
}
