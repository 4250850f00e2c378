package credentials

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
)

// SecretsFile is the file in the data folder that protects the secrets of clients' keys (package keys).
// It is the same in the folder of each metaserver.
const SecretsFile = "ashlar-secrets.key"

// secretFiles are the files that can protect the secrets. The first one that exists is used. A cluster
// with a CA of its own needs no other file.
var secretFiles = []string{SecretsFile, AuthorityFile}

// Secrets reads the secrets in the folder of a metaserver. It is safe for concurrent use.
type Secrets struct {
	Folder
	// Server is the id of the metaserver. TLS is set if it has a certificate; otherwise it has no secrets.
	Server string
	TLS    bool
	Logger *slog.Logger

	mu     sync.Mutex
	sealer *keys.Sealer // set once its file was read
}

// Sealer returns the sealer that encrypts and decrypts access key secrets.
func (s *Secrets) Sealer() (*keys.Sealer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealer != nil {
		return s.sealer, nil
	}
	if !s.TLS {
		s.sealer = keys.OpenSealer()
		return s.sealer, nil
	}
	s.SealSupplied(s.Logger)
	for _, name := range secretFiles {
		text, err := s.read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, protocol.Errorf(protocol.Disk, "the file that protects the secrets of keys: %w", err)
		}
		if name == AuthorityFile { // its secret outlives a new CA
			var a *authority.Authority
			if a, err = authority.Parse(text); err == nil {
				text, err = a.Secret()
			}
			if err != nil {
				return nil, err
			}
		}
		s.sealer, err = keys.NewSealer(text)
		return s.sealer, err
	}
	return nil, protocol.Errorf(protocol.PreconditionFailed,
		"metaserver %s has no encryption key for the secrets of access keys; put the same file %s with at least %d random bytes into the folder of each metaserver",
		s.Server, SecretsFile, keys.MinFile)
}
