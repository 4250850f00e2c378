package atrest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// credentialName and credentialSource are the values of LoadCredential in the systemd units that ship with Ashlar.
const credentialName, credentialSource = "root.key", "/etc/ashlar/root.key"

// WithCredential uses the systemd credential root.key if no other root key is named. Before version 251, systemd loads
// the credential but ignores an Environment line with %d, and the server would create an unencrypted store.
func (s Settings) WithCredential(env func(string) (string, bool)) Settings {
	dir, _ := env("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return s
	}
	return s.withCredential(filepath.Join(dir, credentialName), credentialSource)
}

func (s Settings) withCredential(path, source string) Settings {
	loaded, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || s.Command != "" || s.File != "" && s.File != path {
		return s
	}
	s.File = path
	// Check whether source holds the root key in plaintext, by comparing sizes: the service may lack permission to read
	// the file, and an encrypted systemd credential is longer than the key.
	switch stored, failed := os.Stat(source); {
	case failed != nil && !errors.Is(failed, fs.ErrNotExist):
		s.sourceErr = failed
	case failed == nil && err == nil && stored.Size() == loaded.Size():
		s.source = source
	}
	return s
}
