package atrest

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// A file encrypted by SealFile has this layout:
//
//	"ASHE" │ format uint16: 1 │ a sealed record with the purpose "file", which authenticates the file's name
const fileMagic = "ASHE\x00\x01"

// FileOverhead is the number of bytes that SealFile's encryption adds to the content.
const FileOverhead = len(fileMagic) + Overhead

// SealFile encrypts content for the file with this name. A nil Key returns content.
func (k *Key) SealFile(name string, content []byte) []byte {
	if k == nil {
		return content
	}
	return k.Seal([]byte(fileMagic), "file", content, []byte(name))
}

// OpenFile decrypts a file that SealFile made for this name. The error is Corrupt, also for an unencrypted file. A nil
// Key returns stored, or [ErrLocked] if the file is encrypted.
func (k *Key) OpenFile(name string, stored []byte) ([]byte, error) {
	record, sealed := bytes.CutPrefix(stored, []byte(fileMagic))
	switch {
	case k == nil && sealed:
		return nil, errNoKey(name)
	case k == nil:
		return stored, nil
	case !sealed:
		return nil, protocol.Errorf(protocol.Corrupt, "%s is in an encrypted folder, but is damaged or not encrypted", protocol.Quote(name))
	}
	content, err := k.Open(nil, "file", record, []byte(name))
	if err != nil {
		return nil, errDamaged("file " + protocol.Quote(name))
	}
	return content, nil
}

// WriteFile replaces a file atomically and durably, as [durablefile.Replace] does. The last element of path is
// authenticated: the folder can move, but the file cannot be renamed.
func (k *Key) WriteFile(path string, content []byte) error {
	return durablefile.Replace(path, k.SealFile(filepath.Base(path), content))
}

// ReadFile reads what WriteFile wrote. The errors are those of os.ReadFile and OpenFile.
func (k *Key) ReadFile(path string) ([]byte, error) {
	stored, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return k.OpenFile(filepath.Base(path), stored)
}
