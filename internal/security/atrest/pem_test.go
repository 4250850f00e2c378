package atrest

import (
	"bytes"
	"encoding/pem"
	"errors"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestSealPEM(t *testing.T) {
	k := exampleKey()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("public")})
	private := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: []byte("secret")})
	text := slices.Concat(certificate, private, certificate)
	stored := k.SealPEM(text)
	block, rest := pem.Decode(bytes.TrimPrefix(stored, certificate))
	if got, err := k.Open(nil, "private key", block.Bytes, nil); block.Type != "ASHLAR SEALED KEY" || err != nil || !bytes.Equal(got, private) || !bytes.Equal(rest, certificate) {
		t.Errorf("the format has changed (%v):\n%s", err, stored)
	}
	if got, err := k.OpenPEM("file", stored); err != nil || !bytes.Equal(got, text) {
		t.Errorf("opened as %s: %v", got, err)
	}
	if _, err := NewKey().OpenPEM("file", stored); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("with another key: %v", err)
	}
	if _, err := (*Key)(nil).OpenPEM("file", stored); !errors.Is(err, ErrLocked) {
		t.Errorf("without a key: %v", err)
	}
}
