package credentials

import (
	"log/slog"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Folder is the folder of a metaserver. If it is encrypted, each secret file is encrypted as a whole, and bound to its
// name.
type Folder struct {
	Dir string
	// Key is nil for an unencrypted folder.
	Key *atrest.Key
}

func (f Folder) path(name string) string { return filepath.Join(f.Dir, name) }

func (f Folder) write(name string, text []byte) error {
	return join.WriteSecret(f.path(name), f.Key.SealFile(name, text))
}

// read also accepts a plain file in an encrypted folder, because operators supply some secrets; see SealSupplied.
func (f Folder) read(name string) ([]byte, error) {
	stored, err := os.ReadFile(f.path(name))
	if err != nil || isPlain(stored) {
		return stored, err
	}
	text, err := f.Key.OpenFile(name, stored)
	if err != nil {
		return nil, protocol.Errorf(protocol.KindOf(err), "%w. A copy from another encrypted folder cannot be decrypted; supply the plaintext file", err)
	}
	return text, nil
}

func isPlain(stored []byte) bool {
	_, err := (*atrest.Key)(nil).OpenFile("", stored)
	return err == nil
}

// SealSupplied encrypts the plain secrets that an operator has put into an encrypted folder. It leaves symbolic links
// alone: with them, a secret never touches this disk.
func (f Folder) SealSupplied(log *slog.Logger) {
	for _, name := range secretFiles {
		if info, err := os.Lstat(f.path(name)); f.Key == nil || err != nil || !info.Mode().IsRegular() {
			continue
		}
		text, err := os.ReadFile(f.path(name))
		if err != nil || !isPlain(text) {
			continue // its reader reports the error
		}
		if err := f.write(name, text); err != nil {
			log.Warn("a secret in the encrypted folder is unencrypted and cannot be replaced; make sure that it is mounted from elsewhere",
				"file", f.path(name), "error", err)
			continue
		}
		log.Warn("a plaintext secret in the encrypted folder was encrypted, but its text may remain in free space; next time, supply it as a symbolic link to another disk",
			"file", f.path(name))
	}
}
