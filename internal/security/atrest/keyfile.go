package atrest

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/protocol"
)

const (
	keyFileFormat = 1
	slotPurpose   = "folder key"
)

// ErrLocked is the cause of the InvalidArgument for a key that is missing or wrong. The folder is not damaged.
var ErrLocked = errors.New("is encrypted")

// keyFile is the content of ashlar-key.json.
type keyFile struct {
	Format   int          `json:"format"`
	Root     rootSlot     `json:"root"`
	Recovery recoverySlot `json:"recovery,omitzero"`
	// Check is an HMAC-SHA256 of the other fields, under the folder key. It detects damage to the recovery key slot,
	// which a server cannot decrypt, long before that slot is needed.
	Check []byte `json:"check"`
}

// rootSlot has the folder key, encrypted with the named root key.
type rootSlot struct {
	Name    string `json:"name"`
	Wrapped []byte `json:"wrapped"`
}

// recoverySlot has the folder key, wrapped for this public recovery key.
type recoverySlot struct {
	Public  []byte `json:"public"`
	Wrapped []byte `json:"wrapped"`
}

func newRootSlot(root *RootKey, key *Key) rootSlot {
	return rootSlot{root.Name(), root.key.Seal(nil, slotPurpose, key.secret(), nil)}
}

// encode serializes the key file, after computing its HMAC (Check) under key.
func (f keyFile) encode(key *Key) []byte {
	f.Check = f.checkUnder(key)
	return append(must(json.MarshalIndent(f, "", "  ")), '\n')
}

func (f keyFile) checkUnder(key *Key) []byte {
	mac := hmac.New(sha256.New, key.derive(nil, "key file"))
	_, _ = fmt.Fprintf(mac, "%d %x %x %x %x", f.Format, f.Root.Name, f.Root.Wrapped, f.Recovery.Public, f.Recovery.Wrapped)
	return mac.Sum(nil)
}

func parseKeyFile(folder string, content []byte) (f keyFile, err error) {
	var probe struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(content, &probe) == nil && probe.Format > keyFileFormat {
		return f, protocol.Errorf(protocol.Unsupported, "%s in %s has format %d, and this release reads only format %d; use a newer one",
			KeyFile, protocol.Quote(folder), probe.Format, keyFileFormat)
	}
	if json.Unmarshal(content, &f) != nil || f.Format != keyFileFormat {
		return f, errKeyFileDamaged(folder)
	}
	return f, nil
}

// open returns the folder key from the first slot that one of the keys opens.
func (f keyFile) open(folder string, keys Keys) (*Key, error) {
	meant := false // one of the keys should have opened its slot
	for _, root := range []*RootKey{keys.Root, keys.OldRoot} {
		if key := f.Root.open(root); key != nil {
			return key, nil
		}
		meant = meant || root != nil && root.Name() == f.Root.Name
	}
	if keys.Recovery != nil {
		if key, err := Unwrap(keys.Recovery, slotPurpose, f.Recovery.Wrapped); err == nil {
			return key, nil
		}
		meant = meant || bytes.Equal(keys.Recovery.PublicKey().Bytes(), f.Recovery.Public)
	}
	if meant {
		return nil, errKeyFileDamaged(folder)
	}
	return nil, f.explainLocked(folder, keys)
}

// open returns nil if root is nil or does not open the slot.
func (s rootSlot) open(root *RootKey) *Key {
	if root == nil {
		return nil
	}
	secret, err := root.key.Open(nil, slotPurpose, s.Wrapped, nil)
	if err != nil || len(secret) != keySize {
		return nil
	}
	return keyOf(secret)
}

func (f keyFile) explainLocked(folder string, keys Keys) error {
	problem := "no root key was given; use --root-key-file or --root-key-command"
	switch {
	case keys.Recovery != nil && f.Recovery.Public == nil:
		problem = "has no slot for a recovery key; only that root key opens it"
	case keys.Recovery != nil:
		problem = fmt.Sprintf("for the recovery key that ends in %s, not the one that ends in %s",
			RecoveryKeyName(f.Recovery.Public), RecoveryKeyName(keys.Recovery.PublicKey().Bytes()))
	case keys.Root != nil:
		problem = fmt.Sprintf("the given root key is %s; use the right one, or add it as --old-root-key-file to rotate", keys.Root.Name())
	}
	if keys.Recovery == nil && f.Recovery.Public != nil {
		problem += fmt.Sprintf(". If the root key is lost, run `ashlar disk unlock` with the recovery key that ends in %s", RecoveryKeyName(f.Recovery.Public))
	}
	return protocol.Errorf(protocol.InvalidArgument, "%s %w with the root key %s, and %s",
		protocol.Quote(folder), ErrLocked, protocol.Quote(f.Root.Name), problem)
}

func errNoKey(name string) error {
	return protocol.Errorf(protocol.InvalidArgument, "%s %w, and no root key was given; use --root-key-file or --root-key-command",
		protocol.Quote(name), ErrLocked)
}

func errKeyFileDamaged(folder string) error {
	return protocol.Errorf(protocol.Corrupt, "%s in %s is damaged, and so is its copy; try `ashlar disk unlock` with the recovery key, or replace the disk",
		KeyFile, protocol.Quote(folder))
}
