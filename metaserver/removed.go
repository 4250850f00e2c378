package metaserver

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// ErrRemoved is wrapped in the error that stops a server which is no longer a member: the leader has retired it, an
// operator has removed it, or the cluster was recovered without it. The error has the kind protocol.Removed. The folder
// cannot be used again; see Discard and SetAside.
var ErrRemoved = errors.New("was removed from its group")

// failAsRemoved stops this server because it is no longer a member.
func (s *Server) failAsRemoved() {
	s.fail(protocol.Errorf(protocol.Removed,
		"metaserver %s %w, or runs on an old copy of its folder; move this folder away, then start with --join and the admin address of another metaserver, or on the right folder",
		s.ID(), ErrRemoved))
}

// discardedSuffix is added to the name of a folder while it is deleted.
const discardedSuffix = ".discarded"

// Discard deletes the folder of a closed server that has ended with ErrRemoved. After a crash,
// dir is either whole or missing. It must not be a mount point.
func Discard(dir string) error {
	dir = filepath.Clean(dir)
	aside := dir + discardedSuffix
	err := os.RemoveAll(aside)
	if err == nil {
		err = os.Rename(dir, aside)
	}
	if err == nil {
		err = durablefile.SyncDir(filepath.Dir(dir))
	}
	if err == nil {
		err = os.RemoveAll(aside)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "delete the folder of a removed metaserver: %w", err)
	}
	return nil
}

// SetAside is for a folder that Discard must not delete, because it may have entries that the
// cluster lacks. It renames dir after the id of its server, and returns the new name.
func SetAside(dir, server string) (string, error) {
	dir = filepath.Clean(dir)
	aside := dir + ".removed-" + server
	err := os.Rename(dir, aside)
	if err == nil {
		err = durablefile.SyncDir(filepath.Dir(dir))
	}
	if err != nil {
		return "", protocol.Errorf(protocol.Disk, "rename the folder of a removed metaserver: %w", err)
	}
	return aside, nil
}
