package atrest

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// maxRootKeyText bounds what is read from a key file or a key command, in bytes.
const maxRootKeyText = 4 << 10

// RootKey wraps the folder keys of one machine. It is 32 random bytes, written in Base64.
type RootKey struct {
	key *Key
	// file is where the key is stored; "" if that is not known.
	file string
	// isFileAssumed means that file is only a guess: the key came from a systemd credential, and systemd does not
	// reveal the source file.
	isFileAssumed bool
}

// NewRootKey generates a random root key.
func NewRootKey() *RootKey { return &RootKey{key: NewKey()} }

// ParseRootKey reads a root key, and ignores white space around it. The error is InvalidArgument, and shows
// nothing of text.
func ParseRootKey(text []byte) (*RootKey, error) {
	secret, err := base64.StdEncoding.Strict().AppendDecode(nil, bytes.TrimSpace([]byte(textfile.Decode(text))))
	if err != nil || len(secret) != keySize {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"this is not a root key, which must be 32 bytes in Base64 (44 characters); `ashlar root-key new` makes one")
	}
	return &RootKey{key: keyOf(secret)}, nil
}

// Text returns the key as ParseRootKey reads it. It is a secret.
func (k *RootKey) Text() string { return base64.StdEncoding.EncodeToString(k.key.secret()) }

// Name tells root keys apart in messages. It is no secret.
func (k *RootKey) Name() string { return k.key.ID()[:8] }

// CreateRootKey generates a root key and stores it durably in a new file that only its owner can read. It never
// replaces a file: the error is fs.ErrExist then.
func CreateRootKey(path string) (*RootKey, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	k := NewRootKey()
	_, err = io.WriteString(file, k.Text()+"\n")
	if err = errors.Join(err, file.Sync(), file.Close(), durablefile.SyncDir(filepath.Dir(path))); err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return k, nil
}

// ReadRootKey reads a root key from a file or a pipe. The error is InvalidArgument.
func ReadRootKey(path string) (*RootKey, error) {
	file, err := os.Open(path)
	if err != nil {
		if _, notKey := ParseRootKey([]byte(path)); notKey == nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "a root key was given in place of its file; put it in a file, and name that")
		}
		return nil, protocol.Errorf(protocol.InvalidArgument, "cannot read the root key: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxRootKeyText))
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "cannot read the root key: %w", err)
	}
	k, err := ParseRootKey(text)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s: %s", protocol.Quote(path), protocol.AsError(err).Detail)
	}
	return k, nil
}

// IsOnDiskOf reports whether the file of the key is on a physical disk of dir. k may be nil.
func (k *RootKey) IsOnDiskOf(dir string) bool {
	return k != nil && k.file != "" && device.Exposes(dir, k.file)
}

// CheckApart returns InvalidArgument if the key's file shares a physical disk with one of the folders. Use it only for
// new folders, since those with data must still open. k may be nil.
func (k *RootKey) CheckApart(dirs ...string) error {
	for _, dir := range dirs {
		if k.IsOnDiskOf(dir) {
			var hint string
			if k.isFileAssumed {
				hint = ". If the systemd unit loads another key file, rename this one"
			}
			return protocol.Errorf(protocol.InvalidArgument,
				"the root key %s is on the same disk as the data folder %s, so whoever gets that disk can read it; "+
					"move the key to another disk, or get it from a key service with --root-key-command. If another disk belongs at that folder, mount it%s",
				protocol.Quote(k.file), protocol.Quote(dir), hint)
		}
	}
	return nil
}
