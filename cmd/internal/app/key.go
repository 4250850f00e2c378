package app

import (
	"os"

	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Key returns the key that commands use.
func (a *App) Key() (access.Key, error) { return readKeyOf("--use-key", a.useKey) }

// readKeyOf reads the access key from the file that a flag names. It returns the zero Key if the flag is not set, and
// refuses a file that others can read.
func readKeyOf(flag, path string) (access.Key, error) {
	if path == "" {
		return access.Key{}, nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument, "%s: %w", flag, err)
	case !info.Mode().IsRegular():
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument, "%s: %s is not a key file; `ashlar key create --save FILE` writes one", flag, path)
	case isOpenToOthers(path, info):
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument,
			"%s: others can read %s; run `chmod 600` on it, and rotate the key if they may have read it. In a container, mount it read-only", flag, path)
	}
	found, err := keyfile.Read(path)
	token := ""
	if err == nil && access.IsSessionID(found.ID) {
		token, err = keyfile.ReadToken(path)
	}
	if err != nil {
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument, "%s: %s", flag, protocol.AsError(err).Detail)
	}
	return access.NewTemporaryKey(found.ID, found.Secret, token)
}
