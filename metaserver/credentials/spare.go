package credentials

import (
	"io/fs"
	"os"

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

// DecodeSpare returns the secrets in the first intact result of EncodeSpare, or nil if there is none.
func DecodeSpare(copies [][]byte) *record.Secrets {
	for _, text := range copies {
		secrets := &record.Secrets{}
		if secrets.UnmarshalVT(text) != nil {
			continue
		}
		_, err := parseVerified(secrets.GetAuthority())
		if err == nil {
			return secrets
		}
	}
	return nil
}
