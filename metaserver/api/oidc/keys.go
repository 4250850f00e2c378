package oidc

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"
)

const (
	// maxKeys bounds the keys of a provider. A token without a key id is tried with each.
	maxKeys = 100
	// minRSABits and maxRSABits keep out keys that are weak, or slow to check.
	minRSABits, maxRSABits = 2048, 8192
)

// algorithms excludes HMAC, because anyone who can verify such a signature can forge one.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

var errNoJWKS = errors.New(`the keys are not a JWKS, which is JSON of the form {"keys": [...]}`)

// parseKeys reads the signing keys of a JWKS (RFC 7517). It skips keys of other uses and types, which providers may
// list too.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil {
		return nil, errNoJWKS
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the JWKS has %d keys, and the limit is %d", len(set.Keys), maxKeys)
	}
	for _, one := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(one) != nil {
			continue
		}
		if !key.IsPublic() {
			return nil, errors.New("the JWKS has a private or symmetric key; it must have only public keys")
		}
		public, isRSA := key.Key.(*rsa.PublicKey)
		if (key.Use == "" || key.Use == "sig") && (!isRSA || public.N.BitLen() >= minRSABits && public.N.BitLen() <= maxRSABits) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("the JWKS has no key for signatures: RSA with %d to %d bits, ECDSA or Ed25519", minRSABits, maxRSABits)
	}
	return keys, nil
}

// verifyWithAny returns the payload of a token that one of keys has signed.
func verifyWithAny(signed *jose.JSONWebSignature, keys []jose.JSONWebKey) (payload []byte, ok bool) {
	header := signed.Signatures[0].Header
	for _, key := range keys {
		if header.KeyID != "" && key.KeyID != "" && key.KeyID != header.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(key); err == nil {
			return payload, true
		}
	}
	return nil, false
}
