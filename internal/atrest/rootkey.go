package atrest

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// maxRootKeyText bounds what is read from a key file or a key command, in bytes.
const maxRootKeyText = 4 << 10

// RootKey wraps the folder keys of one machine. It is 32 random bytes, written in Base64.
type RootKey struct{ key *Key }

// NewRootKey draws a root key.
func NewRootKey() *RootKey { return &RootKey{NewKey()} }

// ParseRootKey reads a root key, and ignores white space around it. The error is InvalidArgument, and shows
// nothing of text.
func ParseRootKey(text []byte) (*RootKey, error) {
	secret, err := base64.StdEncoding.Strict().AppendDecode(nil, bytes.TrimSpace(text))
	if err != nil || len(secret) != keySize {
		return nil, protocol.Errorf(protocol.InvalidArgument, "this is not a root key, which is 32 bytes in Base64 (44 characters); `ashlar root-key new` makes one")
	}
	return &RootKey{keyOf(secret)}, nil
}

// Text returns the key as ParseRootKey reads it. It is a secret.
func (k *RootKey) Text() string { return base64.StdEncoding.EncodeToString(k.key.secret()) }

// Name tells root keys apart in messages. It is no secret.
func (k *RootKey) Name() string { return k.key.ID()[:8] }

// CreateRootKey draws a root key and stores it durably in a new file, for its owner alone. It never replaces a
// file: the error is fs.ErrExist then.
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

// checkApart refuses a key file on the file system of a data folder: whoever gets that disk would get both.
func checkApart(keyFile string, dataDirs []string) error {
	for _, dir := range dataDirs {
		ofKey, err := deviceOf(keyFile)
		if err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "cannot read the root key: %w", err)
		}
		// A folder that cannot be examined is a failed disk, which its server reports.
		if ofData, err := fileSystemOf(dir); err == nil && ofData == ofKey {
			return protocol.Errorf(protocol.InvalidArgument, "the root key %s is on the same file system as the data folder %s, so whoever gets that disk can read it; move the key to another disk, or use --root-key-command",
				protocol.Quote(keyFile), protocol.Quote(dir))
		}
	}
	return nil
}

// fileSystemOf returns the file system that has dir, or would have it if it were made.
func fileSystemOf(dir string) (uint64, error) {
	for {
		device, err := deviceOf(dir)
		if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
			dir = parent
			continue
		}
		return device, err
	}
}
