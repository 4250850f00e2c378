// Package joining has the checks that several roles make before a server joins a cluster. They come before anything is
// formatted or stored, and before the join token is used, so that a refused command line does not hinder the right one.
package joining

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/protocol"
)

// ErrNeedsToken is a cause of each error that a valid join token would end.
var ErrNeedsToken = errors.New("the server needs a join token")

// NeedToken returns err with its kind and its text, and with ErrNeedsToken as a further cause.
func NeedToken(err error) error {
	marked := *protocol.AsError(err)
	marked.Err = errors.Join(ErrNeedsToken, marked.Err)
	return &marked
}

// ProbeWrite syncs a small file in dir, or in the nearest folder above it that exists, and deletes it.
func ProbeWrite(dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return ProbeWrite(filepath.Dir(dir))
	}
	path := filepath.Join(dir, ".ashlar-probe")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString("\n")
	return errors.Join(err, file.Sync(), file.Close(), os.RemoveAll(path)) // another server may have probed the same folder
}

// CheckFolder returns a Disk error unless this user can write to dir, or create it.
func CheckFolder(dir string) error {
	if err := ProbeWrite(dir); err != nil {
		return protocol.Errorf(protocol.Disk, "the server cannot write to %s: %w", dir, err)
	}
	return nil
}

// RefuseSecondNode returns the error for a new blockserver at the address of a node that has blocks. Whatever clients
// wrote to the new one would be out of reach once the first is back.
func RefuseSecondNode(node uint32, address string) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"node %d of the cluster is at %s, and these folders do not have its blocks; check --data, and mount its disks. "+
			"If they are lost for good, start once with --format, and then give up the old node with ashlar disk forget --node %[1]d", node, address)
}
