package app

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/protocol"
)

// CheckLoginPlace returns an error if a client certificate cannot be saved at path. Call it before spending a join
// token on the certificate. An empty path means the file that SaveLogin writes.
func (a *App) CheckLoginPlace(path string) error {
	if path == "" {
		if path = a.loginFile(); path == "" {
			return protocol.Errorf(protocol.InvalidArgument, "this user has no configuration folder; set HOME")
		}
		_ = os.MkdirAll(filepath.Dir(path), 0o700) // the probe reports a failure
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return protocol.Errorf(protocol.InvalidArgument, "%s is a folder; name a file for the login with --save", protocol.Quote(path))
	}
	probe, err := os.CreateTemp(filepath.Dir(path), ".probe-*")
	if err == nil {
		err = errors.Join(probe.Close(), os.Remove(probe.Name()))
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "the login cannot be saved as %s; make its folder writable, or name another file with --save: %w",
			protocol.Quote(path), err)
	}
	return nil
}
