package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"sync"
)

// signer reuses its HMAC state between signatures. Preparing a key costs more than signing with it, and most requests
// have the same key as an earlier one.
type signer struct {
	key  []byte
	mac  hash.Hash
	text []byte
	sum  [sha256.Size]byte
}

var signers = sync.Pool{New: func() any { return new(signer) }}

// appendSignature signs the lines under the time and scope of the request, and appends the hexadecimal digits.
func (s *Signature) appendSignature(to []byte, kind string, lines ...string) []byte {
	g := signers.Get().(*signer)
	defer signers.Put(g)
	if g.mac != nil && hmac.Equal(g.key, s.key) {
		g.mac.Reset()
	} else {
		g.key, g.mac = append(g.key[:0], s.key...), hmac.New(sha256.New, s.key)
	}
	g.text = s.appendText(g.text[:0], kind, lines...)
	g.mac.Write(g.text)
	return hex.AppendEncode(to, g.mac.Sum(g.sum[:0]))
}

// appendText appends the text that is signed.
func (s *Signature) appendText(to []byte, kind string, lines ...string) []byte {
	to = append(append(to, kind...), '\n')
	to = s.appendScope(append(append(to, s.stamp...), '\n'))
	for _, line := range lines {
		to = append(append(to, '\n'), line...)
	}
	return to
}

// matches reports whether signature signs the lines under the time and scope of the request.
func (s *Signature) matches(signature, kind string, lines ...string) bool {
	var room [2 * sha256.Size]byte
	return hmac.Equal(s.appendSignature(room[:0], kind, lines...), []byte(signature))
}

func (s *Signature) sign(kind string, lines ...string) string {
	return string(s.appendSignature(nil, kind, lines...))
}

func (s *Signature) appendScope(to []byte) []byte {
	to = append(append(to, s.Day...), '/')
	return append(append(to, s.Region...), "/"+Service+"/"+terminator...)
}

func (s *Signature) scope() string { return string(s.appendScope(nil)) }

// DeriveKey returns the key that clients with this secret sign with on one day in one region.
func DeriveKey(secret, day, region string) []byte {
	key := []byte("AWS4" + secret)
	for _, part := range []string{day, region, Service, terminator} {
		key = sum(key, []byte(part))
	}
	return key
}

func sum(key, text []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(text)
	return h.Sum(nil)
}
