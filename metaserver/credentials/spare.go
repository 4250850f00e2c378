package credentials

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// EncodeSpare returns the folder's secrets, for a copy outside of it. It returns nil if one of them is a symbolic link,
// with which an operator keeps it off the disks.
func (f Folder) EncodeSpare() ([]byte, error) {
	for _, name := range []string{AuthorityFile, SecretsFile} {
		info, err := os.Lstat(f.path(name))
		if err == nil && info.Mode()&fs.ModeSymlink != 0 {
			return nil, nil
		}
	}
	secrets, err := f.readSecrets()
	if err != nil {
		return nil, err
	}
	_, err = parseVerified(secrets.GetAuthority())
	if err != nil {
		return nil, err
	}
	return secrets.MarshalVT()
}

// share is the part of the secrets that one disk keeps.
type share struct {
	Key []byte `json:"key"`
	// Sealed has the secrets, encrypted once for the key of each other disk.
	Sealed [][]byte `json:"sealed"`
}

// ShareSpare returns the share of one of the disks in a result of EncodeSpare. Any two shares open the secrets, and one
// opens nothing, unless opensAlone is set. Each set of disks has other keys, so disks that have left at different
// times open nothing together.
func ShareSpare(spare []byte, disks []string, disk string, opensAlone bool) ([]byte, error) {
	all := strings.Join(slices.Sorted(slices.Values(disks)), ",")
	deriveKey := func(disk string) []byte {
		mac := hmac.New(sha256.New, spare)
		mac.Write([]byte(disk + " of " + all))
		return mac.Sum(nil)
	}
	own := share{Key: deriveKey(disk)}
	for _, other := range disks {
		if other == disk && !opensAlone {
			continue
		}
		aead, nonce, err := newShareCipher(deriveKey(other))
		if err != nil {
			return nil, err
		}
		own.Sealed = append(own.Sealed, aead.Seal(nil, nonce, spare, nil))
	}
	return json.Marshal(own)
}

// newShareCipher returns a constant nonce, because a key is derived from the only text that it encrypts.
func newShareCipher(key []byte) (aead cipher.AEAD, nonce []byte, err error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, nil, err
	}
	aead, err = cipher.NewGCM(block)
	if err != nil {
		return nil, nil, err
	}
	return aead, make([]byte, aead.NonceSize()), nil
}

// DecodeSpare returns the secrets that results of ShareSpare open, or nil. It ignores damaged ones.
func DecodeSpare(shares [][]byte) *record.Secrets {
	var keys, sealed [][]byte
	for _, text := range shares {
		var one share
		if json.Unmarshal(text, &one) == nil {
			keys = append(keys, one.Key)
			sealed = append(sealed, one.Sealed...)
		}
	}
	for _, key := range keys {
		aead, nonce, err := newShareCipher(key)
		if err != nil {
			continue
		}
		for _, text := range sealed {
			spare, err := aead.Open(nil, nonce, text, nil)
			secrets := &record.Secrets{}
			if err == nil && secrets.UnmarshalVT(spare) == nil {
				return secrets
			}
		}
	}
	return nil
}
