package atrest

import (
	"bytes"
	"encoding/pem"
	"strings"
)

// In a PEM file, each private key is replaced by a block of this type, which has the key's block in encrypted form.
// Certificates and addresses stay readable, so only code that uses the private key needs the folder key.
const (
	sealedBlock = "ASHLAR SEALED KEY"
	pemPurpose  = "private key"
)

// SealPEM returns a PEM text with its private keys encrypted. A nil Key returns text.
func (k *Key) SealPEM(text []byte) (sealed []byte) {
	if k == nil {
		return text
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			block = &pem.Block{Type: sealedBlock, Bytes: k.Seal(nil, pemPurpose, pem.EncodeToMemory(block), nil)}
		}
		sealed = append(sealed, pem.EncodeToMemory(block)...)
	}
	return sealed
}

// OpenPEM is the inverse of SealPEM for the file with this name. It returns a text without sealed keys as it is. The
// error is Corrupt, or has the cause [ErrLocked] if k is nil.
func (k *Key) OpenPEM(name string, stored []byte) (text []byte, err error) {
	if !bytes.Contains(stored, []byte("-----BEGIN "+sealedBlock)) {
		return stored, nil
	}
	if k == nil {
		return nil, errNoKey(name)
	}
	for block, rest := pem.Decode(stored); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != sealedBlock {
			text = append(text, pem.EncodeToMemory(block)...)
		} else if text, err = k.Open(text, pemPurpose, block.Bytes, nil); err != nil {
			return nil, errDamaged("private key in " + name)
		}
	}
	return text, nil
}
